#include "base/signals.h"

#include <signal.h>
#include <unistd.h>

#include <initializer_list>

namespace loyal {

void exit_on_stop_signals() {
    for (const int number : {SIGTERM, SIGINT, SIGHUP}) {
        struct sigaction inherited{};
        if (::sigaction(number, nullptr, &inherited) == 0 && inherited.sa_handler == SIG_DFL) {
            exit_on_signal(number);
        }
    }
}

void exit_on_signal(int number) {
    struct sigaction action{};
    action.sa_handler = SIG_DFL;
    if (::getpid() == 1) {
        action.sa_handler = [](int caught) { ::_exit(128 + caught); };
    }
    ::sigaction(number, &action, nullptr);
}

}  // namespace loyal
