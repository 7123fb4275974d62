// Helpers that keep the library's threads out of the way of the program that hosts them. This header is not installed.
#pragma once

#include <functional>
#include <thread>

namespace loyal::client {

class Client;

// Starts a thread that receives none of the program's signals. Those that a thread causes itself, such as SIGSEGV and
// SIGPIPE, keep the caller's mask, so that they have their usual effect in a callback. Throws like std::thread.
[[nodiscard]] std::thread start_library_thread(std::function<void()> run);

// Fails an assertion if the client's thread could never end a wait of the calling thread: in a callback on the client's
// event loop, and in the child of a fork(). A helper calls this before it waits for a future or a condition variable.
void assert_may_block(Client& client);

}  // namespace loyal::client
