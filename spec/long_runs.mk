# The tests that take too long for `make test-more`.
## Long runs

.PHONY: test-model test-moves sim new-seeds soak orders damage overload peaks storm shadow-changes test-page screenshot test-shipping exhaustive ageing

sim: ## many seeds of the simulated worlds: SEEDS=1..500
	@SEEDS=$(or $(SEEDS),1..500) $(MAKE) -s spec SPEC=spec/sim

SEEDED_SPECS = $(shell grep -lE 'seeds\W+(range|covering|shifted)\b|comparison.declare_cases' spec/*/*_spec.lua)
SEEDED_NEEDS := $(if $(filter new-seeds,$(MAKECMDGOALS)),busted $(shell sed -n 's/^-- Needs: //p' /dev/null $(SEEDED_SPECS) \
                  $(wildcard $(addsuffix needs.txt,$(sort $(dir $(SEEDED_SPECS)))))))

new-seeds: $(call provide,$(filter-out $(VERSIONS),$(SEEDED_NEEDS))) ## the simulator and the generated specs, with this version's seeds: MINUTES=20
	@$(MAKE) -s all $(call released_binary,$(SEEDED_NEEDS))
	@FULL= MODE=$(MODE) TIDELOCK_BUILD=$(BUILD) SEEDED_SPECS='$(SEEDED_SPECS)' \
	  $(call suite,$(SEEDED_NEEDS)) seeds $(VERSION) $$(($(or $(MINUTES),20) * 60))

soak: test-deps all ## kill -9 of all nodes under load, LOOPS=50 times
	@$(BUILD)/tidelock run spec/live/kill_loop.lua $(or $(LOOPS),50)

orders: test-deps all ## ORDERS=10000 checkouts against a mock bank, with kill -9 of leaders and workers; then a full backlog
	@$(BUILD)/tidelock run spec/live/orders.lua $(or $(ORDERS),10000)
	@prlimit --as=268435456 $(BUILD)/tidelock run spec/live/backlog.lua

damage: test-deps all ## DAMAGES=500 flips, zeroed blocks, cut and missing files in the logs of three nodes under load
	@$(BUILD)/tidelock run spec/live/damage_loop.lua $(or $(DAMAGES),500)

overload: test-deps all ## three nodes of 256 MiB, far beyond each limit; ONLY=TRIAL; OVERLOAD=rlimit uses ulimit -v, not a cgroup
	@OVERLOAD=$(or $(OVERLOAD),cgroup) $(RUN_SPEC) spec/live/overload_spec.lua

peaks: $(call provide,python) all ## one node must stay within its memory: rows generated from SEED=1 for SECONDS_EACH=60, then fixed loads
	@/usr/bin/python3 -B spec/live/memory/generated.py $(BUILD)/tidelock --seed $(or $(SEED),1) --seconds $(or $(SECONDS_EACH),60)
	@/usr/bin/python3 -B spec/live/memory/loads.py $(BUILD)/tidelock

storm: test-deps all ## load by all protocols under kills, pauses and cuts, RUNS=10 times SECONDS_EACH=60 (600: memory, too)
	@for seed in $$(seq $(or $(RUNS),10)); do \
	  $(BUILD)/tidelock run spec/live/storm.lua $(or $(SECONDS_EACH),60) $$seed || exit 1; done

shadow-changes: all ## 100 planted changes of behaviour: `deploy --shadow` must report each, and nothing else
	@$(BUILD)/tidelock run spec/live/shadow/run.lua

build/.page-deps: spec/long_runs.mk | test-deps
	$(call need,chromium:chromium $(NEEDS_nginx))

build/.firefox-deps: spec/long_runs.mk | build/.page-deps
	$(call need,firefox-esr:firefox-esr /usr/share/fonts/truetype/dejavu/DejaVuSans.ttf:fonts-dejavu-core)

# The suite leaves these cases out, because a browser is a large download.
test-page: test-deps all build/.firefox-deps ## a node's pages, the lab, the website, examples/guests.html and an EventSource, in headless Chromium and Firefox (SHOTS=FOLDER: with a picture of each step)
	@$(RUN_SPEC) spec/live/page/in_browser.lua

screenshot: test-deps all build/.page-deps ## make the README's screenshot of dev's page, in a headless Chromium
	@mkdir -p build/shots
	@SHOTS=build/shots $(RUN_SPEC) spec/live/page/in_browser.lua --filter 'books a train'
	@cp build/shots/dev-at-work.png examples/demos/dev.png

test-shipping: test-deps all npm build/.page-deps ## as root, follow lua/help/shipping.md with nginx and Vite, in Chromium (SHOTS=FOLDER)
	@sh spec/live/page/shipping.sh $(BUILD)/tidelock

exhaustive: test-deps all ## sim --exhaustive 4: 20 services with a mistake, their twins, the examples (ONLY="bugs seeds examples")
	@luajit spec/bench/exhaustive.lua $(BUILD)/tidelock $(ONLY)

ageing: test-deps all ## ROUNDS=300 rounds of deploys, sessions, timers, flows and connections; memory, files and rows must not grow
	@AGEING_ROUNDS=$(or $(ROUNDS),300) $(RUN_SPEC) spec/live/ageing_spec.lua

test-model: $(call provide,busted model) ## all searches of the model of the election, in about five minutes
	@$(RUN_SPEC) spec/model

# The simulator's seeds must give the same events as in the release, so moving rows changes no result.
test-moves: $(call provide,busted) ## the state machine's specs and the simulator, in a build that moves all rows after each entry
	@for mode in release moves; do \
	  SEEDS_SHARE=0.1 $(MAKE) -s spec MODE=$$mode SPEC='spec/sim/swarm_spec.lua spec/sim/service_spec.lua' || exit 1; done
	@for file in swarm.hashes swarm.transcripts service.transcripts; do cmp build/release/$$file build/moves/$$file || exit 1; done
	@SEEDS_SHARE=0.05 $(MAKE) -s spec MODE=moves SPEC='spec/unit/state_tree_spec.lua spec/lua'
