# The benchmarks; spec/bench/README.md has their method and results. The Makefile at the top includes this file.
# The first lines of each script list the settings that it takes from the environment.
## Benchmarks

# The binary that is measured. PGO=use selects the one of the packages, and PROGRAM=FILE any other.
PROGRAM := $(BUILD)/tidelock
# The load generator and the peers are the same for every binary.
PEERS_BUILD := $(BUILD:-pgo-use=)/peers
LOADGEN     := $(PEERS_BUILD)/loadgen

# Benchmarks keep their data on the disk of the clone, and may open as many files as the system allows.
BENCH     = ulimit -Sn $$(ulimit -Hn); TMPDIR=$${TMPDIR:-$(CURDIR)/$(BUILD)} exec
RUN_BENCH = $(BENCH) $(PROGRAM) run
RUN_PEERS = BIN=$(CURDIR)/$(PEERS_BUILD) PROGRAM=$(abspath $(PROGRAM)) exec bash

PEERS_NEEDS := etcd:etcd-server etcdctl:etcd-client raft.h:libraft-dev uv.h:libuv1-dev redis-server:redis-server redis-cli:redis-tools

build/.peers-deps: | deps
	$(call need,$(PEERS_NEEDS))

build/.redis-deps: | deps
	$(call need,redis-server:redis-server)

PATHS_NEEDS := redis-server:redis-server redis-cli:redis-tools luajit:luajit node:Node.js npm:Node.js /usr/bin/python3:python3 \
               $(call debian_python,websockets redis hiredis) /usr/share/lua/5.1/socket.lua:lua-socket \
               /usr/share/lua/5.1/redis.lua:lua-redis /usr/share/lua/5.1/cjson/util.lua:lua-cjson

build/.paths-deps: | deps
	$(call need,$(PATHS_NEEDS))

build/.valgrind-deps: | deps
	$(call need,valgrind:valgrind)

build/.trace-deps: | deps
	$(call need,perf:linux-perf /usr/sbin/filefrag:e2fsprogs)

ifeq ($(PGO),use)
$(LOADGEN): FORCE
	@$(MAKE) -s --no-print-directory PGO= $@
else
$(LOADGEN): $(wildcard spec/bench/peers/loadgen/*) $(CORE_OBJ)
	@mkdir -p $(@D)
	@$(CC) $(CFLAGS_ALL) -D_GNU_SOURCE -o $@ $(filter %.c,$^) $(CORE_OBJ) $(LIBS)
endif

$(PEERS_BUILD)/raftnode: spec/bench/peers/raftnode.c build/.peers-deps
	@mkdir -p $(@D)
	@$(CC) $(CFLAGS_ALL) -D_GNU_SOURCE -o $@ $< -lraft -luv

# --- beside other systems ---------------------------------------------------------------------------------------------
bench-peers: $(PROGRAM) $(LOADGEN) $(PEERS_BUILD)/raftnode ## writes a second and latency, beside etcd, the C raft library and Redis
	@$(RUN_PEERS) spec/bench/peers/run.sh

bench-failover: $(PROGRAM) $(LOADGEN) build/.peers-deps ## how long writes stop when the leader fails or is replaced, beside etcd
	@$(RUN_PEERS) spec/bench/peers/failover.sh

bench-restart: $(PROGRAM) $(LOADGEN) build/.peers-deps ## restart, memory and idle CPU with a million rows, beside etcd and Redis
	@$(RUN_PEERS) spec/bench/peers/restart.sh

bench-transfers: $(PROGRAM) $(LOADGEN) build/.peers-deps ## transfers between accounts, beside Redis with Lua and etcd
	@$(RUN_BENCH) spec/bench/transfers.lua $(LOADGEN)

bench-snapshot: $(PROGRAM) $(LOADGEN) build/.redis-deps ## latency during a snapshot, beside Redis' BGSAVE, and during its transfer
	@$(RUN_BENCH) spec/bench/snapshot.lua $(LOADGEN)

bench-memory: $(PROGRAM) build/.redis-deps ## memory after rows grow, shrink and are rewritten, beside Redis, and its peak during snapshots (ONLY=pattern)
	@$(RUN_BENCH) spec/bench/memory.lua

bench-paths: $(PROGRAM) build/.paths-deps ## CPU of ordinary Lua, reads and clients, beside LuaJIT, SQLite and Redis (ONLY=pattern SEED=N)
	@sh spec/support/npm/install.sh > /dev/null
	@$(RUN_BENCH) spec/bench/paths/run.lua

# --- tidelock alone ---------------------------------------------------------------------------------------------------
bench-growth: $(PROGRAM) $(LOADGEN) ## writes as rows, values, nodes and clients grow, and reads at the leader and at a follower
	@$(RUN_BENCH) spec/bench/growth.lua $(LOADGEN)

bench-clients: $(PROGRAM) ## a thousand JavaScript clients with sessions and live queries (SECS=10 RATE=500)
	@sh spec/support/npm/install.sh > /dev/null
	@$(BENCH) node spec/bench/clients.mjs $(PROGRAM) $(or $(SECS),10) $(or $(RATE),500)

bench-board: $(PROGRAM) ## the bytes and the delays of a live query of 500 cards on a slow link (SECS=20)
	@sh spec/support/npm/install.sh > /dev/null
	@$(BENCH) node spec/bench/board.mjs $(PROGRAM) $(or $(SECS),20)

bench-visitors: $(PROGRAM) $(call provide,nginx) ## a guest and a user behind nginx, while eight addresses use up each resource (SECS=4)
	@node spec/bench/visitors.mjs $(PROGRAM) $(or $(SECS),4)

bench-stable: $(PROGRAM) ## no election while the leader is busy, flooded or far away (as root; CASE=busy|flood|far SECS=600)
	@dir=$$(mktemp -d -p $(CURDIR)/$(BUILD)) || exit; trap 'rm -rf $$dir' EXIT; unshare -nmp --fork --kill-child --mount-proc \
	  $(PROGRAM) run spec/bench/stable.lua $(or $(CASE),busy) $(or $(SECS),600) $$dir

bench-tasks: $(PROGRAM) $(LOADGEN) ## tasks a second from order to done, the delay until a worker has one, and sleeping flows
	@$(RUN_BENCH) spec/bench/tasks.lua $(LOADGEN) $(PROGRAM)

bench-data: $(PROGRAM) ## import and export: the time, the client's memory, and another writer's latency (ROWS=1000000 NODES=3)
	@$(RUN_BENCH) spec/bench/data.lua $(or $(ROWS),1000000) $(or $(NODES),3)

# --- checks, and tools for maintainers --------------------------------------------------------------------------------
bench-durable: $(PROGRAM) build/.trace-deps ## trace the disk (as root): each write is durable on a majority before it is answered
	@$(RUN_BENCH) spec/bench/durable.lua

# The release that specs run is not optimized. These have their own flags, and this build's compiler.
build/optimized/%/tidelock: spec/bench/bench.mk | deps
	@echo "BUILD $@"
	@sh spec/support/build_release.sh $* $@ $(MAKE) $(subst -O0 -g0,,$(RELEASED_FLAGS))

BASELINES ?= build/optimized/$(RELEASED)/tidelock

bench-instructions: $(PROGRAM) $(LOADGEN) $(BASELINES) build/.valgrind-deps ## instructions per request, beside the last release (BASELINES="BINARY ...")
	@$(RUN_BENCH) spec/bench/instructions.lua $(LOADGEN) $(BASELINES)

bench-queues: $(BUILD)/libcore.so build/.valgrind-deps ## instructions of a take among a million tasks in groups, and among a thousand
	@LUA_PATH='./?.lua;./lua/?.lua;;' TIDELOCK_BUILD=$(BUILD) luajit spec/bench/queues.lua

bench-prices: $(BUILD)/libcore.so ## what one unit of a budget takes, for all that a service can do: the slowest first
	@LUA_PATH='./?.lua;./lua/?.lua;;' TIDELOCK_BUILD=$(BUILD) luajit spec/bench/prices.lua $(or $(ROWS),1000 100000 1000000)

bench-arguments: $(BUILD)/libcore.so ## the arguments with which each sandbox function takes longest to spend a budget
	@LUA_PATH='./?.lua;./lua/?.lua;;' TIDELOCK_BUILD=$(BUILD) luajit spec/bench/worst_arguments.lua
