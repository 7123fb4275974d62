#include "cli/terminal/passphrase_prompt.h"

#include <fcntl.h>
#include <termios.h>
#include <unistd.h>

#include <array>
#include <cstring>

#include "base/files.h"
#include "base/safe_text.h"

namespace loyal::cli {

Result<crypto::Passphrase> prompt_for_passphrase(const std::string& what) {
    const FileHandle terminal(::open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC));
    termios before{};
    if (!terminal.valid() || ::tcgetattr(terminal.get(), &before) != 0) {
        return fail(Errc::not_found, "there is no terminal on which to ask for the " + what);
    }
    // Ctrl-C ends the line instead of raising a signal, which would leave the terminal without echo.
    termios silent = before;
    silent.c_lflag = (silent.c_lflag | ICANON) & ~static_cast<tcflag_t>(ECHO | ECHONL | ISIG);
    silent.c_iflag |= ICRNL;
    silent.c_cc[VEOL] = before.c_cc[VINTR];
    ::tcsetattr(terminal.get(), TCSAFLUSH, &silent);
    (void)write_all(terminal.get(), view_of("Enter the " + terminal_safe(what, Lines::escaped) + ": "));
    std::array<char, crypto::Passphrase::bytes_max> buffer{};
    const ssize_t size = ::read(terminal.get(), buffer.data(), buffer.size());
    ::tcsetattr(terminal.get(), TCSAFLUSH, &before);  // Also discards the rest of a line that is too long.
    (void)write_all(terminal.get(), view_of("\n"));

    const std::string_view line(buffer.data(), size > 0 ? static_cast<std::size_t>(size) : 0);
    Result<crypto::Passphrase> typed = fail(Errc::permission, "the " + what + " was not entered");
    if (line.size() > 1 && line.back() == '\n') {
        typed = crypto::Passphrase(line.substr(0, line.size() - 1));
    } else if (line.size() == buffer.size()) {
        typed = fail(Errc::invalid_argument,
                     "the " + what + " must be shorter than " + std::to_string(buffer.size()) + " bytes");
    }
    ::explicit_bzero(buffer.data(), buffer.size());
    return typed;
}

Result<crypto::Passphrase> new_passphrase(const std::string& file, const std::string& key_file) {
    if (!file.empty()) {
        return crypto::read_passphrase(file);
    }
    Result<crypto::Passphrase> first = prompt_for_passphrase("new passphrase for " + key_file);
    if (!first) {
        return first.error().code == Errc::not_found
                   ? fail(Errc::invalid_argument, first.error().message + "; use --passphrase-file FILE")
                   : std::unexpected(first.error());
    }
    const crypto::Passphrase second = TRY(prompt_for_passphrase("same passphrase again"));
    if (first->text() != second.text()) {
        return fail(Errc::invalid_argument, "the two passphrases differ; nothing was changed");
    }
    return first;
}

}  // namespace loyal::cli
