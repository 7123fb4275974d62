// Writes the last line of a process that is about to exit or abort.
#pragma once

#include <string>

namespace loyal {

// Writes `text` and a newline to standard error, or hands the text to the function that divert_last_line() has set. A
// forked child always writes directly, because it has none of its parent's threads.
void write_last_line(const std::string& text);

// A daemon uses this to order the line after its queued log lines, and to avoid blocking on a stalled reader.
void divert_last_line(void (*writer)(const std::string& text));

}  // namespace loyal
