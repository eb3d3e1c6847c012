/* cli/bind_pages.c - tidelock.pages: the embedded pages of the manual (lua/help), the examples, and the
 * files for browsers. See cli/bind.h. */
#include <lauxlib.h>
#include <lua.h>
#include <string.h>

#include "base/embed.h"
#include "cli/bind.h"
#include "net/client/page.h"

static const char folder[] = "lua/help/";
static const char ending[] = ".md";

/* Finds the topic of a page: "members" for lua/help/members.md. Returns its size; 0: the file is not a page. */
static size_t topic_of(const char *path, const char **topic)
{
    size_t size = strlen(path);
    size_t around = sizeof folder - 1 + sizeof ending - 1;
    if (size <= around || strncmp(path, folder, sizeof folder - 1) != 0 ||
        strcmp(path + size - (sizeof ending - 1), ending) != 0)
        return 0;
    *topic = path + sizeof folder - 1;
    return size - around;
}

/* topics() -> a list of names, sorted */
static int pages_topics(lua_State *L)
{
    int count = 0;
    lua_newtable(L);
    for (unsigned long i = 0; i < embed_files_count; i++) {
        const char *topic;
        size_t size = topic_of(embed_files[i].path, &topic);
        if (size == 0)
            continue;
        lua_pushlstring(L, topic, size);
        lua_rawseti(L, -2, ++count);
    }
    return 1;
}

/* text(topic) -> its page as Markdown; nil: there is none */
static int pages_text(lua_State *L)
{
    size_t size = 0;
    const char *wanted = luaL_checklstring(L, 1, &size);
    for (unsigned long i = 0; i < embed_files_count; i++) {
        const char *topic;
        if (topic_of(embed_files[i].path, &topic) != size || size == 0 || memcmp(topic, wanted, size) != 0)
            continue;
        lua_pushlstring(L, (const char *)embed_files[i].data, embed_files[i].size);
        return 1;
    }
    return 0;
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
