/* targets.h - the list of targets: each is one file beside this one. */
#define FUZZ_TARGETS(X)                                                                                            \
    X(request) X(frame) X(records) X(node_files) X(snapshot) X(entries) X(json) X(csv) X(history) X(bundle) X(text) \
    X(characters) X(http) X(resp) X(past) X(rows) X(websocket) X(login) X(time_zone) X(csv_pack)
