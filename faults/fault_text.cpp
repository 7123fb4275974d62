// Converts faults to their text form. The syntax is described in fault.h.
#include <algorithm>
#include <array>
#include <charconv>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "faults/fault.h"
#include "faults/traitor_file.h"

namespace loyal::faults {
namespace {

struct Printer {
    std::string operator()(const Mend& mend) const {
        switch (mend.part) {
            case Mend::Part::behaviour: return "none";
            case Mend::Part::links: return "heal";
            case Mend::Part::clock:
            case Mend::Part::disk: break;
        }
        return "mend";
    }
    std::string operator()(const Lies& lies) const {
        std::string text = "byzantine";
        for (const Behaviour& each : lies.behaviours) {
            text += " " + each.name + (each.argument.empty() ? "" : "=" + each.argument);
        }
        return text;
    }
    std::string operator()(const Crash& crash) const {
        return crash.kind == Crash::Kind::stop ? "crash-stop --after " + std::to_string(crash.after_ms) + "ms"
                                               : "crash-recovery --every " + std::to_string(crash.every_ms) +
                                                     "ms --down " + std::to_string(crash.down_ms) + "ms";
    }
    std::string operator()(const Links& links) const {
        const std::string fault = to_string(links.fault);
        return "to=" +
               (links.requests     ? "requests"
                : links.clients    ? "clients"
                : links.to.empty() ? "all"
                                   : fmt::to_string(fmt::join(links.to, ","))) +
               (fault.empty() ? "" : " " + fault);
    }
    std::string operator()(const Clock& clock) const {
        switch (clock.kind) {
            case Clock::Kind::offset: return "offset=" + std::to_string(clock.value) + "ms";
            case Clock::Kind::drift: return "drift=" + std::to_string(clock.value) + "ppm";
            case Clock::Kind::jump: return "jump=" + std::to_string(clock.value) + "ms";
            case Clock::Kind::freeze: break;
        }
        return "freeze";
    }
    std::string operator()(const Disk& disk) const {
        switch (disk.kind) {
            case Disk::Kind::slow: return "slow=" + std::to_string(disk.value) + "ms";
            case Disk::Kind::full: return "full";
            case Disk::Kind::fail_sync: return "fail-sync";
            case Disk::Kind::rot: break;
        }
        return "rot=" + std::to_string(disk.value);
    }
    std::string operator()(const Pause& pause) const { return std::to_string(pause.ms) + "ms"; }
};

struct Device {
    std::string_view operator()(const Mend& mend) const {
        switch (mend.part) {
            case Mend::Part::behaviour: return "fault";
            case Mend::Part::links: return "net";
            case Mend::Part::clock: return "clock";
            case Mend::Part::disk: break;
        }
        return "disk";
    }
    std::string_view operator()(const Lies&) const { return "fault"; }
    std::string_view operator()(const Crash&) const { return "fault"; }
    std::string_view operator()(const Links&) const { return "net"; }
    std::string_view operator()(const Clock&) const { return "clock"; }
    std::string_view operator()(const Disk&) const { return "disk"; }
    std::string_view operator()(const Pause&) const { return "pause"; }
};

}  // namespace

std::string_view device_of(const Fault& fault) {
    return std::visit(Device{}, fault);
}

std::string to_string(const Fault& fault) {
    return without_file_content(with_file_content(fault));
}

std::string with_file_content(const Fault& fault) {
    return std::visit(Printer{}, fault);
}

std::string line_of(const Fault& fault) {
    return std::string(device_of(fault)) + " " + with_file_content(fault);
}

std::string to_string(const LinkFault& fault) {
    std::string text;
    const auto add = [&text](const std::string& word) { text += (text.empty() ? "" : " ") + word; };
    const auto add_share = [&](const char* name, double share) {
        if (share > 0) {
            std::array<char, 32> digits{};
            const auto end = std::to_chars(digits.data(), digits.data() + digits.size(), share).ptr;
            add(name + std::string(digits.data(), end));
        }
    };
    const auto add_number = [&](const char* name, std::uint64_t number, const char* unit) {
        if (number > 0) {
            add(name + std::to_string(number) + unit);
        }
    };
    add_share("drop=", fault.drop);
    add_number("delay=", fault.delay_ms, "ms");
    add_number("jitter=", fault.jitter_ms, "ms");
    add_share("duplicate=", fault.duplicate);
    add_share("reorder=", fault.reorder);
    add_number("rate=", fault.rate_bytes_s, "");
    if (fault.cut) {
        add("cut");
    }
    return text;
}

std::string quoted(std::string_view word) {
    return "\"" + std::string(word) + "\"";
}

bool has(const Fault& fault, Special special) {
    const auto* lies = std::get_if<Lies>(&fault);
    return lies != nullptr && std::ranges::any_of(lies->behaviours, [&](const Behaviour& configured) {
               const auto& all = behaviours();
               return std::ranges::any_of(all, [&](const BehaviourInfo& each) {
                   return each.name == configured.name && each.special == special;
               });
           });
}

}  // namespace loyal::faults
