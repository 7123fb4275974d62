# loyal_proposals: reads, makes and approves proposals, for `loyal` and the gateway.
loyal_library(loyal_proposals COLD
    SOURCES proposal_records.cpp proposal_steps.cpp
    PUBLIC loyal_client
    PRIVATE fmt::fmt)
