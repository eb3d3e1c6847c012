/* cli/bind_pages.c - tidelock.pages: the embedded pages of the manual (lua/help), the examples, and the
 * files for browsers. See cli/bind.h. */
#include <lauxlib.h>
#include <lua.h>
#include <string.h>

#include "base/embed.h"
#include "cli/bind.h"
#include "net/client/page.h"

/* topics([folder, ending]) -> the names of the pages of the manual, or of other embedded files, without folder and ending; sorted */
static int pages_topics(lua_State *L)
{
    const char *folder = luaL_optstring(L, 1, "lua/help/");
    const char *ending = luaL_optstring(L, 2, ".md");
    const size_t around = strlen(folder) + strlen(ending);
    int count = 0;
    lua_newtable(L);
    for (unsigned long i = 0; i < embed_files_count; i++) {
        const char *path = embed_files[i].path;
        const size_t size = strlen(path);
        if (size <= around || strncmp(path, folder, strlen(folder)) != 0 ||
            strcmp(path + size - strlen(ending), ending) != 0)
            continue;
        lua_pushlstring(L, path + strlen(folder), size - around);
        lua_rawseti(L, -2, ++count);
    }
    return 1;
}

/* file(path) -> the text of an embedded file, "examples/kv.lua"; nil: there is none */
static int pages_file(lua_State *L)
{
    const char *path = luaL_checkstring(L, 1);
    for (unsigned long i = 0; i < embed_files_count; i++) {
        if (strcmp(embed_files[i].path, path) != 0)
            continue;
        lua_pushlstring(L, (const char *)embed_files[i].data, embed_files[i].size);
        return 1;
    }
    return 0;
}

/* text(topic) -> its page as Markdown; nil: there is none */
static int pages_text(lua_State *L)
{
    lua_pushfstring(L, "lua/help/%s.md", luaL_checkstring(L, 1));
    lua_replace(L, 1);
    return pages_file(L);
}

/* web(path) -> what a node serves at a path like "/page/lab.html": bytes, type, policy; nil: nothing */
static int pages_web(lua_State *L)
{
    size_t size = 0;
    const char *path = luaL_checklstring(L, 1, &size);
    struct page_file file;
    if (page_find(&(struct operator_files){0}, slice_make(path, size), slice_text(""), &file) != PAGE_FOUND)
        return 0;
    lua_pushlstring(L, (const char *)file.bytes.data, file.bytes.size);
    lua_pushstring(L, file.type);
    lua_pushstring(L, file.policy);
    return 3;
}

int bind_pages(lua_State *L)
{
    static const luaL_Reg functions[] = {
        {"topics", pages_topics}, {"text", pages_text}, {"file", pages_file}, {"web", pages_web}, {NULL, NULL}};
    lua_newtable(L);
    luaL_register(L, NULL, functions);
    return 1;
}
