/* tools/test/sim_script.h - a Lua state for scenario code, in which one seed fixes every result.
 *
 * The interpreter, the sandbox's libraries (script/language/sandbox.h), a clock that only its owner moves, random
 * numbers from a seed. Unlike replicated code, a script may keep any state in its locals and globals. It has no budget:
 * its owner's watchdog ends it. Two environments: the state's own globals, for code that ships (with coroutines,
 * setfenv and loading), and the script's.
 */
#ifndef TOOLS_TEST_SIM_SCRIPT_H
#define TOOLS_TEST_SIM_SCRIPT_H

#include "base/slice.h"
#include "base/status.h"

struct lua_State;
struct sim_script;

struct sim_script_options {
    uint64_t seed;
    size_t lua_bytes_max;
    /* Asked every so many instructions: NULL, or why the script must end; no pcall holds that. */
    const char *(*over)(void *context);
    void *context;
};

struct sim_script *sim_script_new(const struct sim_script_options *options);
void sim_script_free(struct sim_script *sim_script);

/* The state; its stack is empty after sim_script_new. */
struct lua_State *sim_script_lua(struct sim_script *sim_script);

/* Sets what os.time tells, in ms since the Unix epoch. */
void sim_script_set_now(struct sim_script *sim_script, uint64_t now_ms);

/* Pushes the script's environment, a table: names that it lacks come from the sandbox [-0, +1]. */
void sim_script_push_env(struct lua_State *L);

/* Compiles a script's text, in the script's environment. OK: its function is on the stack [-0, +1]. Else nothing is,
 * and `why` gets lines "NAME:LINE: what". `name` is the file's name as errors should show it. */
enum status sim_script_load(struct lua_State *L, struct slice source, const char *name,
                            struct buffer *why) MUST_USE;

#endif
