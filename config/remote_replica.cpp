#include "config/remote_replica.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <future>
#include <sstream>

#include <fmt/format.h>

#include "base/text/numbers.h"

namespace loyal::config {
namespace {

// Each function on_VERB serves the requests with that verb. The shell never enters the replica's directory, because the
// working directory is what tells the replica's processes from others that have reused their pids.
constexpr std::string_view host_script = R"sh(
exec 2>&1
umask 077
dir='' temporary=''
trap '[ -z "$temporary" ] || on_remove > /dev/null 2>&1' EXIT
trap exit HUP INT PIPE TERM

refuse() { printf '%s\n' "$1"; return 1; }
loyald() (cd "$dir" && LD_LIBRARY_PATH=lib ./loyald "$@" < /dev/null)
is_running() {
    [ -s "$dir/pids" ] && read -r parent pid < "$dir/pids" &&
        { [ "/proc/$parent/cwd" -ef "$dir" ] || [ "/proc/$pid/cwd" -ef "$dir" ]; }
}
is_loyald() { [ "$(cat "/proc/$pid/comm" 2> /dev/null)" = loyald ]; }
send_signal() { ! is_running || ! is_loyald || kill -s "$1" "$pid" 2> /dev/null; }
exits_within() {
    left=$(($1 / 20))
    while is_running; do
        [ $((left -= 1)) -ge 0 ] || return
        sleep 0.02
    done
}

# open PATH: selects the replica's directory, which need not exist.
on_open() {
    case $1 in /*) dir=$1 ;; *) dir=$PWD/$1 ;; esac
    [ ! -e "$dir" ] || { [ -O "$dir" ] && [ ! -L "$dir" ]; } || refuse "$dir is not a directory of this user"
}
on_create() {
    [ -d "${dir%/*}/" ] || refuse "${dir%/*} is not a directory; create it, or choose another --ssh-dir" || return
    case $(stat -f -c %T "${dir%/*}/" 2> /dev/null) in nfs* | cifs | smb* | afs | ceph | lustre | gpfs)
        refuse "${dir%/*} is on a network file system; choose a local disk, such as --ssh-dir /var/tmp"
        return ;;
    esac
    [ -O "$dir" ] || { mkdir "$dir" && temporary=yes; } || return
    mkdir -p "$dir/lib"
}
on_keep() { temporary=; }
# put SIZE NAME: stores the payload. After a failure the shell exits, so that the rest is not read as requests.
on_put() {
    file=$dir/${1#* }
    head -c "${1%% *}" > "$file.part" && [ "$(wc -c < "$file.part")" -eq "${1%% *}" ] && mv -f "$file.part" "$file" ||
        { rm -f "$file.part"; exit; }
}
on_try() {
    chmod 700 "$dir/loyald" && output=$(loyald --version 2>&1) ||
        refuse "loyald cannot run there ($(uname -sm)): $output
it needs Linux on the same kind of CPU, a glibc at least as new, and an --ssh-dir that allows programs"
}
# install [new]: a key that is already there stays, because the replica may have rotated it.
on_install() {
    [ -e "$dir/replica.key" ] || mv "$dir/new.key" "$dir/replica.key" || return
    rm -f "$dir/new.key"
    [ -z "$1" ] || [ -e "$dir/data" ] || loyald --init --config cluster.toml --key replica.key --data data
}
# start [NAME=VALUE]: a parent shell records the exit status. The substitution ends when it has written the pids.
on_start() {
    ! is_running || return 0
    rm -f "$dir/pids" "$dir/status"
    : "$(cd "$dir" || exit; env ${1:+"$1"} sh -c '
        LD_LIBRARY_PATH=lib ./loyald --config cluster.toml --key replica.key --data data >> replica.log 2>&1 &
        echo $$ $! > pids || kill $!
        exec > /dev/null
        wait $!
        echo $? > status' < /dev/null 2> /dev/null &)"
    [ -s "$dir/pids" ] || refuse "cannot start loyald in $dir"
}
on_state() {
    if is_running; then
        echo "pid $pid"
    elif [ -s "$dir/status" ] && read -r status < "$dir/status"; then
        echo "exit $status"
    fi
}
# stop GRACE_MS
on_stop() {
    is_running || { echo was not running; return; }
    [ "$1" -eq 0 ] || { send_signal TERM; send_signal CONT; }
    exits_within "$1" && { echo stopped; return; }
    send_signal KILL
    exits_within 5000 && echo killed || refuse "loyald (pid $pid) is still running even after SIGKILL"
}
on_remove() { on_stop 0 && rm -rf "$dir"; }
# log LINES, follow LINES: the second runs until the connection closes.
on_log() {
    [ -e "$dir/replica.log" ] || refuse "there is no log in $dir yet; start the replica with \`loyal cluster up\`" ||
        return
    tail -n "$1" "$dir/replica.log"
}
on_follow() {
    on_log 0 || return
    tail -n "$1" -f "$dir/replica.log" &
    cat > /dev/null
    kill $!
}
# The lab's verbs. `clear` leaves only the program, for the next run.
on_clear() { on_stop 0 && (cd "$dir" && rm -rf data saved replica.key replica.log pids status); }
on_save_disk() {
    send_signal STOP
    rm -rf "$dir/saved" && cp -a "$dir/data" "$dir/saved"
    status=$?
    send_signal CONT
    return $status
}
on_lose_disk() { rm -rf "$dir/data"; }
on_roll_back_disk() { on_lose_disk && cp -a "$dir/saved" "$dir/data"; }

printf '\n@loyal 0\n'
while read -r verb && IFS= read -r argument; do
    "on_$verb" "$argument"
    printf '\n@loyal %s\n' $?
done
)sh";

Result<std::string> content_of(const std::filesystem::path& path) {
    std::error_code error;
    const std::uintmax_t size = std::filesystem::file_size(path, error);
    if (error) {
        return fail_errno("cannot read", path, error.value());
    }
    std::string content(size, '\0');
    if (!std::ifstream(path, std::ios::binary).read(content.data(), static_cast<std::streamsize>(size))) {
        return fail_errno("cannot read", path, errno);
    }
    return content;
}

// These libraries must match the dynamic loader of the host.
bool is_part_of_glibc(const std::string& name) {
    constexpr std::array stems{"libc.", "libm.", "libdl.", "libpthread.", "librt.", "libresolv.", "ld-"};
    return std::ranges::any_of(stems, [&name](const char* stem) { return name.starts_with(stem); });
}

}  // namespace

Result<ProgramFiles> read_program_files() {
    const std::filesystem::path loyald = TRY(find_program("loyald"));
    ProgramFiles files;
    files["loyald"] = TRY(content_of(loyald));
    std::istringstream listing(TRY(output_of({"ldd", std::filesystem::absolute(loyald).string()})));
    // A library's line is "NAME => PATH (ADDRESS)".
    for (std::string name, rest; listing >> name && std::getline(listing, rest);) {
        constexpr std::string_view arrow = " => ";
        const std::size_t end = rest.rfind(" (0x");
        if (rest.starts_with(arrow) && end != std::string::npos && end > arrow.size() && !name.contains('/') &&
            !is_part_of_glibc(name)) {
            files["lib/" + name] = TRY(content_of(rest.substr(arrow.size(), end - arrow.size())));
        }
    }
    return files;
}

RemoteProcess remote_process_of(const std::string& reply) {
    constexpr int killed_by_signal = 128;  // A shell adds this to the number of the signal.
    const int number = parse_leading_number<int>(reply.substr(reply.find(' ') + 1)).number.value_or(0);
    if (reply.starts_with("pid ")) {
        return {number, {}};
    }
    if (!reply.starts_with("exit ")) {
        return {std::nullopt, {std::nullopt, "unknown cause"}};
    }
    if (const int signal = number - killed_by_signal; number > killed_by_signal) {
        return {std::nullopt, {std::nullopt, fmt::format("signal {} ({})", signal, ::strsignal(signal))}};
    }
    return {std::nullopt, {number, fmt::format("exit code {}", number)}};
}

Result<void> RemoteReplica::connect(const std::atomic<bool>* stop) {
    shell_ = TRY(SshShell::open(host_, host_script, stop));
    return run("open", directory_);
}

Result<void> RemoteReplica::run(const std::string& verb, const std::string& argument) const {
    TRY(shell_->call({verb, argument}));
    return {};
}

Result<void> RemoteReplica::put(const std::string& name, std::string_view content,
                                const std::atomic<bool>* stop) const {
    TRY(shell_->call(
        {.verb = "put", .argument = fmt::format("{} {}", content.size(), name), .payload = content, .stop = stop}));
    return {};
}

Result<void> RemoteReplica::copy_program(const ProgramFiles& files, const std::atomic<bool>* stop) const {
    TRY(run("create"));
    for (const auto& [name, content] : files) {
        TRY(put(name, content, stop));
    }
    return run("try");
}

Result<void> RemoteReplica::install(const Cluster& cluster, bool is_new) const {
    const std::string settings = TRY(content_of(cluster.directory / "cluster.toml"));
    const std::string key = TRY(content_of(cluster.replica_key_path(id_)));
    TRY(put("cluster.toml", settings));
    TRY(put("new.key", key));
    return run("install", is_new ? "new" : "");
}

Result<RemoteProcess> RemoteReplica::process() const {
    return shell_->call({"state"}).transform(remote_process_of);
}

Result<std::string> RemoteReplica::stop(std::uint64_t grace_ms) const {
    SshRequest request{"stop", std::to_string(grace_ms)};
    request.patience += 2 * std::chrono::milliseconds(grace_ms);  // The script's sleeps add up to more than the time.
    std::string state = TRY(shell_->call(std::move(request)));
    if (state != "stopped" && state != "killed" && state != "was not running") {
        return fail(Errc::unavailable, fmt::format("host {}: unexpected reply to the request to stop", host_));
    }
    return state;
}

std::vector<std::string> RemoteReplica::last_log_lines(std::size_t count) const {
    std::vector<std::string> lines;
    const auto take = [&lines, count](const std::string& line) {
        if (lines.size() < count) {
            lines.push_back(line);
        }
    };
    (void)shell_->call({.verb = "log", .argument = std::to_string(count), .on_line = take});
    return lines;
}

Result<void> on_each_host(std::span<RemoteReplica> replicas, const std::function<Result<void>(RemoteReplica&)>& task) {
    std::vector<std::future<Result<void>>> results;
    for (RemoteReplica& replica : replicas) {
        results.push_back(std::async(std::launch::async, task, std::ref(replica)));
    }
    Result<void> all;
    for (auto& future : results) {
        if (const Result<void> one = future.get(); all) {
            all = one;
        } else if (!one) {
            all.error().message += "\n" + one.error().message;
        }
    }
    return all;
}

}  // namespace loyal::config
