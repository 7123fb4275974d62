# The public headers. They are the library's API, and may include no other header of the project.
set(public_headers
    client/library/loyalkv.h client/library/asio.h
    # The client
    client/client.h client/api/call_options.h client/api/results.h client/api/status.h client/watch.h
    client/placeholders.h client/loop/event_loop.h wire/receipt_messages.h
    # Operations and their results
    kvstore/operation/answers.h kvstore/operation/history.h kvstore/operation/operation.h kvstore/operation/outcome.h
    kvstore/operation/rights.h kvstore/operation/seal.h kvstore/operation/system_keys.h
    # Recipes
    client/recipes/answer.h client/recipes/keys.h client/recipes/lease_keeper.h client/recipes/lock.h
    client/recipes/prefix_copy.h client/recipes/printing.h client/recipes/range_pages.h client/recipes/reencrypt.h
    client/recipes/stm.h client/recipes/transaction.h client/recipes/watcher.h client/recipes/whole_range.h
    # Proposals
    client/proposals/proposal_records.h client/proposals/proposal_steps.h kvstore/operation/prefix_rules.h
    kvstore/operation/proposal.h
    # Proofs and journals
    client/proof/collect.h client/proof/journal_reader.h client/proof/proof_file.h client/proof/proven_journal.h
    client/proof/proven_values.h client/proof/verify_proof.h kvstore/journal/journal.h kvstore/operation/receipt.h
    kvstore/operation/state_facts.h
    # Keys and keyrings
    crypto/client_key.h crypto/digest.h crypto/encrypted_value.h crypto/identity.h crypto/keyring.h
    crypto/keyring_file.h crypto/passphrase.h crypto/random.h crypto/signature.h
    # The cluster file
    config/cluster.h consensus/policy.h consensus/state_format.h consensus/timers.h
    # Basic types
    base/boot_clock.h base/bytes.h base/limits.h base/result.h consensus/types.h)

# Copies them to include/loyalkv/ in the build directory. The copies include each other as <loyalkv/...>, so that they
# cannot clash with an application's headers of the same names. They lack the macro TRY, and loyalkv.h gets the version.
set(copies ${CMAKE_CURRENT_BINARY_DIR}/include/loyalkv)
file(GLOB_RECURSE stale_copies ${copies}/*)
foreach(header ${public_headers})
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/${header})
    file(READ ${PROJECT_SOURCE_DIR}/${header} text)

    set(directive "#include \"([^\"]+)\"")
    string(REGEX MATCHALL ${directive} private "${text}")
    list(TRANSFORM private REPLACE ${directive} "\\1")
    list(REMOVE_ITEM private ${public_headers})
    if(private)
        message(FATAL_ERROR "The public header ${header} includes ${private}, which client/library/headers.cmake does "
            "not list. Declare the type instead, or move it to a public header.")
    endif()

    string(REGEX REPLACE ${directive} "#include <loyalkv/\\1>" text "${text}")
    string(REGEX REPLACE "\n(//[^\n]*\n)*#define TRY.*" "" text "${text}")
    string(REGEX REPLACE "^client/library/" "" name ${header})
    if(name STREQUAL loyalkv.h)
        string(APPEND text "\n#define LOYALKV_VERSION \"${PROJECT_VERSION}\"\n")
        foreach(part MAJOR MINOR PATCH)
            string(APPEND text "#define LOYALKV_VERSION_${part} ${PROJECT_VERSION_${part}}\n")
        endforeach()
    endif()
    file(CONFIGURE OUTPUT ${copies}/${name} CONTENT "@text@" @ONLY)
    list(REMOVE_ITEM stale_copies ${copies}/${name})
endforeach()
if(stale_copies)
    file(REMOVE ${stale_copies})
endif()
