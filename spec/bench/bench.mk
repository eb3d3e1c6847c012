# The benchmarks; spec/bench/README.md has their method and results. The Makefile at the top includes this file.

.PHONY: bench exhaustive micro micro-costs

bench: all ## kv.set on three nodes, at 1 to 4096 outstanding
	@$(BUILD)/tidelock run spec/bench/run.lua $(or $(SECONDS_EACH),3)

PEERS_NEEDS := etcd:etcd-server etcdctl:etcd-client raft.h:libraft-dev uv.h:libuv1-dev redis-server:redis-server \
               redis-cli:redis-tools openssl:openssl

build/.peers-deps:
	$(call need,$(PEERS_NEEDS))

bench-live: all ## the same with and without 10,000 quiet live queries (ROUNDS=3)
	@$(BUILD)/tidelock run spec/bench/live.lua $(or $(SECONDS_EACH),2) $(or $(ROUNDS),3)

bench-fanout: all ## a write's wait during a fan-out, and a live answer's delay at a follower (CLIENTS=9990 ROUNDS=9)
	@$(RUN_BENCH) spec/bench/fanout.lua $(or $(CLIENTS),9990) $(or $(ROUNDS),9)

bench-board: all ## the bytes and the delays of a live query of 500 cards on a slow link (SECONDS_EACH=20)
	@sh spec/support/npm/install.sh > /dev/null && node spec/bench/board.mjs $(BUILD)/tidelock $(or $(SECONDS_EACH),20)

bench-users: all ## one end user's latency while others flood the node (SECONDS_EACH=5)
	@$(RUN_BENCH) spec/bench/users.lua $(or $(SECONDS_EACH),5)

bench-visitors: all ## a guest and a user behind nginx, while eight addresses use up each resource (SECONDS_EACH=4)
	@node spec/bench/visitors.mjs $(BUILD)/tidelock $(or $(SECONDS_EACH),4)

bench-data: all ## import and export: the time, the client's memory, and another writer's latency (ROWS=1000000 NODES=3)
	@$(RUN_BENCH) spec/bench/data.lua $(or $(ROWS),1000000) $(or $(NODES),3)

bench-call: all build/.trace-deps ## the CPU time of one `tidelock call`
	@$(RUN_BENCH) spec/bench/call.lua

bench-embedded: $(LIBRARY_OBJ) ## an in-process call of libtidelock beside RPC on loopback (SECONDS_EACH=0.5 ROUNDS=9)
	@$(CC) $(CFLAGS_ALL) -D_GNU_SOURCE -o $(BUILD)/bench-embedded spec/bench/embedded.c $(LIBRARY_OBJ) $(LIBS)
	@dir=$$(mktemp -d -p $${TMPDIR:-$(BUILD)}) && $(BUILD)/bench-embedded examples/kv.lua $$dir/data $(or $(SECONDS_EACH),0.5) \
	  $(or $(ROUNDS),9); code=$$?; rm -rf $$dir; exit $$code

bench-show: all ## run --show: the time from an event to a viewer, and a demo's rate with and without one (ROUNDS=5)
	@$(RUN_BENCH) spec/bench/show.lua $(or $(SECONDS_EACH),2) $(or $(ROUNDS),5)

bench-rewind: all ## why and at on a million entries: the time to the first answer, and the digest (ENTRIES=1000000 ROWS=100000)
	@$(RUN_BENCH) spec/bench/rewind.lua $(or $(ENTRIES),1000000) $(or $(ROWS),100000)

bench-shadow: all ## the same with and without `deploy --shadow` on this machine, in short slices (SECONDS=70 RATE=20000)
	@$(RUN_BENCH) spec/bench/shadow.lua $(or $(SECONDS),70) $(RATE)

# Settings by environment: REPS=3 SECS=3, and those that spec/bench/peers/lib.sh names.
bench-peers: all bench-peers-programs ## tidelock beside etcd, the C raft library and Redis: ratios, figures, conditions
	@BIN=$(CURDIR)/$(BUILD)/peers exec bash spec/bench/peers/run.sh

# Settings by environment: RUNS=100, and those that spec/bench/peers/failover.sh names.
bench-failover: all bench-peers-programs ## tidelock beside etcd: how long no write is acknowledged, leaders killed and transferred
	@BIN=$(CURDIR)/$(BUILD)/peers exec bash spec/bench/peers/failover.sh

bench-dev: all ## the time from the start of `tidelock dev` to its first answer (RUNS=11)
	@exec bash spec/bench/dev_start.sh $(BUILD)/tidelock

# Settings by environment: ENTRIES=1000000 REPS=3, and those that spec/bench/peers/restart.sh names.
bench-restart: all bench-peers-programs ## tidelock beside its peers: a restart with a million entries; memory and CPU at rest
	@BIN=$(CURDIR)/$(BUILD)/peers exec bash spec/bench/peers/restart.sh

# Runs a script of spec/bench with its data on the disk of the clone, and with as many files as it may open.
RUN_BENCH = ulimit -Sn $$(ulimit -Hn); TMPDIR=$${TMPDIR:-$(CURDIR)/$(BUILD)} exec $(BUILD)/tidelock run

# Settings by environment: SECS=2 REPS=3, and those that spec/bench/growth.lua and reads.lua name.
bench-growth: all $(BUILD)/peers/loadgen ## what kv.set costs as rows, values, nodes and clients grow
	@$(RUN_BENCH) spec/bench/growth.lua $(BUILD)/peers/loadgen

bench-reads: all $(BUILD)/peers/loadgen ## linearizable reads a second, at the leader and at each follower
	@$(RUN_BENCH) spec/bench/reads.lua $(BUILD)/peers/loadgen

# Settings by environment: those that spec/bench/tasks.lua names.
bench-tasks: all $(BUILD)/peers/loadgen ## tasks a second from order to done, the delay until a worker has one, and sleeping flows
	@$(RUN_BENCH) spec/bench/tasks.lua $(BUILD)/peers/loadgen $(BUILD)/tidelock

build/.valgrind-deps:
	$(call need,valgrind:valgrind)

# The releases that specs run are not optimized.
build/optimized/%/tidelock: | deps
	@echo "BUILD $@"
	@rm -rf $(@D) && mkdir -p $(@D)/source && git archive $* | tar -x -C $(@D)/source
	@env -u MAKEFLAGS -u MAKELEVEL -u MAKEOVERRIDES -u MODE $(MAKE) -j2 -C $(@D)/source CC=$(GCC) $(subst -O0 -g0,,$(RELEASED_FLAGS)) \
	  build/release/tidelock > $(@D).log 2>&1 || { tail -n 20 $(@D).log; exit 1; }
	@mv $(@D)/source/build/release/tidelock $@ && rm -rf $(@D)/source

BASELINES ?= build/optimized/$(lastword $(RELEASED))/tidelock

bench-instructions: all $(BUILD)/peers/loadgen $(BASELINES) build/.valgrind-deps ## instructions per request, beside the last release (BASELINES="BINARY ...")
	@$(RUN_BENCH) spec/bench/instructions.lua $(BUILD)/peers/loadgen $(BASELINES)

bench-recorder: all build/.valgrind-deps ## which share of a node's instructions the recorder of incidents takes
	@$(BUILD)/tidelock run spec/bench/recorder.lua

build/.trace-deps:
	$(call need,perf:linux-perf /usr/sbin/filefrag:e2fsprogs)

bench-durable: all build/.trace-deps ## trace the disk (as root): each write is durable on a majority before it is answered
	@$(RUN_BENCH) spec/bench/durable.lua

bench-calls: all $(BUILD)/peers/loadgen build/.trace-deps ## system calls and page faults for each command, and at rest (as root)
	@$(RUN_BENCH) spec/bench/calls.lua $(BUILD)/peers/loadgen

bench-peers-programs: $(BUILD)/peers/loadgen build/.peers-deps
	@$(CC) $(CFLAGS_ALL) -D_GNU_SOURCE -o $(BUILD)/peers/limits spec/bench/peers/limits.c
	@$(CC) $(CFLAGS_ALL) -D_GNU_SOURCE -o $(BUILD)/peers/raftnode spec/bench/peers/raftnode.c -lraft -luv

$(BUILD)/peers/loadgen: $(wildcard spec/bench/peers/loadgen/*) $(CORE_OBJ)
	@mkdir -p $(@D)
	@$(CC) $(CFLAGS_ALL) -D_GNU_SOURCE -o $@ $(filter %.c,$^) $(CORE_OBJ) $(LIBS)

# Settings by environment: SECS=10 REPS=3, and those that spec/bench/transfers.lua names.
bench-transfers: all bench-peers-programs ## SpacetimeDB's public benchmark, transfers between accounts: tidelock, Redis with Lua, etcd
	@$(RUN_BENCH) spec/bench/transfers.lua $(BUILD)/peers/loadgen

build/.redis-deps:
	$(call need,redis-server:redis-server)

# Settings by environment: ROWS=5000000 RATE=2000 ROUNDS=3, and those that spec/bench/snapshot.lua names.
bench-snapshot: all $(BUILD)/peers/loadgen build/.redis-deps ## latency beside a snapshot, and beside Redis' BGSAVE; a transfer
	@$(BUILD)/tidelock run spec/bench/snapshot.lua $(BUILD)/peers/loadgen

micro: $(BUILD)/libcore.so ## what applying kv.set costs, at 10 thousand, 100 thousand and 1 million rows (ROWS="10000000")
	@$(CC) $(CFLAGS_ALL) -D_GNU_SOURCE -o $(BUILD)/micro-machine spec/bench/micro/machine.c $(CORE_OBJ) $(LIBS)
	@$(BUILD)/micro-machine examples/kv.lua $(or $(ROWS),10000 100000 1000000)

micro-costs: $(BUILD)/libcore.so ## what four services, the budget's hook, the digest and 10 million rows cost
	@$(CC) $(CFLAGS_ALL) -D_GNU_SOURCE -o $(BUILD)/micro-costs spec/bench/micro/costs.c $(CORE_OBJ) $(LIBS)
	@$(BUILD)/micro-costs examples $(ROWS)

# Settings by environment: ONLY=pattern BUDGET=200000.
bench-prices: $(BUILD)/libcore.so ## what one unit of a budget takes, for all that a service can do: the slowest first
	@LUA_PATH='./?.lua;./lua/?.lua;;' TIDELOCK_BUILD=$(BUILD) luajit spec/bench/prices.lua $(or $(ROWS),1000 100000 1000000)

# Settings by environment: ONLY=pattern SEED=1.
bench-arguments: $(BUILD)/libcore.so ## the arguments with which each sandbox function takes longest to spend a budget
	@LUA_PATH='./?.lua;./lua/?.lua;;' TIDELOCK_BUILD=$(BUILD) luajit spec/bench/worst_arguments.lua

# Settings by environment: PAIRS=101, and those that spec/bench/compute.lua names.
bench-compute: $(BUILD)/libcore.so ## sorting, an order book and string work in a command, relative to luajit -joff
	@LUA_PATH='./?.lua;./lua/?.lua;;' TIDELOCK_BUILD=$(BUILD) luajit -joff spec/bench/compute.lua

micro-state: $(BUILD)/libcore.so ## a transfer by ctx.state, relative to one by the methods of maps (ROWS="10000 1000000")
	@LUA_PATH='./?.lua;./lua/?.lua;;' TIDELOCK_BUILD=$(BUILD) luajit spec/bench/state.lua $(or $(ROWS),10000 1000000)

micro-indexes: $(BUILD)/libcore.so ## what a put costs where a map has 0, 1 and 3 indexes, and a look by one (ROWS="10000 1000000")
	@TIDELOCK_BUILD=$(BUILD) luajit spec/bench/indexes.lua $(ROWS)

micro-build-indexes: $(BUILD)/libcore.so ## what a deploy takes that adds an index to a large map (ROWS="1000000")
	@TIDELOCK_BUILD=$(BUILD) luajit spec/bench/build_indexes.lua $(ROWS)

bench-host: $(BUILD)/libcore.so ## how long one entry holds a node for the host's own work
	@LUA_PATH='./?.lua;./lua/?.lua;;' TIDELOCK_BUILD=$(BUILD) luajit spec/bench/host.lua $(or $(ROWS),1000 100000 1000000)

micro-snapshot: $(BUILD)/libcore.so ## what taking and building a snapshot of 1 million rows costs, in three formats
	@$(CC) $(CFLAGS_ALL) -D_GNU_SOURCE -o $(BUILD)/micro-snapshot spec/bench/micro/snapshot.c $(CORE_OBJ) $(LIBS)
	@dir=$$(mktemp -d) && $(BUILD)/micro-snapshot examples/kv.lua 1000000 $$dir examples/formats/jsonl.lua \
	  examples/formats/csv_orders.lua; code=$$?; rm -rf $$dir; exit $$code

exhaustive: test-deps all ## sim --exhaustive 4: 20 services with a mistake, their twins, the examples (ONLY="bugs seeds examples")
	@luajit spec/bench/exhaustive.lua $(BUILD)/tidelock $(ONLY)
