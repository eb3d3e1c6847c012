/* script/module/lexer.h - checks source text before LuaJIT's parser may see it: refuses tokens that replicated code
 * must not use. */
#ifndef SCRIPT_MODULE_LEXER_H
#define SCRIPT_MODULE_LEXER_H

#include "base/slice.h"
#include "base/status.h"

/* Walks the tokens. OK; or INVALID with lines "NAME:LINE: what; what to do". `rules`: the runtime number by which the
 * module may say what it is (script/language/runtime.h). `required`, if not NULL, is called for each literal name in
 * require 'name'. */
enum status lexer_check(struct slice source, const char *name, uint64_t rules, struct buffer *why,
                        void (*required)(void *context, struct slice module, unsigned line),
                        void *context) MUST_USE;

/* Like lexer_check, for a scenario script (tools/test/sim_script.h): it may use any name, and fails when it runs
 * if a name is missing. */
enum status lexer_check_script(struct slice source, const char *name, struct buffer *why) MUST_USE;

/* Appends the source as LuaJIT's parser must see it under runtime 3 (script/language/power.h): each `^` becomes `^nil^`,
 * except that an integer constant such as `2^32` becomes its value. Lines keep their numbers. */
void lexer_guard_powers(struct slice source, struct buffer *out);

/* Returns the source without a byte order mark and a first line that begins with `#`, as LuaJIT reads it. */
struct slice lexer_body(struct slice source);

/* Takes the next token from `rest`, as it is written; empty at the end. Operators such as `==` come in single characters. */
struct slice lexer_next(struct slice *rest);

/* Whether a token is a name or a keyword. */
bool lexer_is_name(struct slice token);

#endif
