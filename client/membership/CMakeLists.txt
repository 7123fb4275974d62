loyal_waits_more_than_it_computes()

# loyal_membership: computes, proposes and approves membership changes. It is not part of the installed library.
loyal_library(loyal_membership COLD
    SOURCES approver_client.cpp direct_status.cpp change_request.cpp change_risks.cpp member_status.cpp
    PUBLIC loyal_client loyal_health loyal_net
    PRIVATE loyal_proposals fmt::fmt Boost::headers)
