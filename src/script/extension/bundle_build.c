/* script/extension/bundle_build.c - see script/extension/bundle_build.h: checking, building. */
#include "script/extension/bundle_build.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/embed.h"
#include "base/memory.h"
#include "script/extension/format.h"
#include "script/extension/policy.h"
#include "script/host/vm.h"
#include "script/language/libraries.h"
#include "script/language/runtime.h"
#include "script/module/lexer.h"
#include "script/module/source.h"
#include "script/module/validate.h"
#include "state/tree.h"
#include "wire/pack.h"

enum { PATH_BYTES = 1024, LUA_BYTES = 256 * 1024 * 1024 };

static void say(struct buffer *why, const char *format, const char *one, const char *two)
{
    char line[768];
    int size = snprintf(line, sizeof line, format, one, two);
    if (why->size > 0)
        buffer_append_byte(why, '\n');
    buffer_append(why, line, (size_t)size < sizeof line ? (size_t)size : sizeof line - 1);
}

/* --- checking ------------------------------------------------------------------------------------------------------------ */

static void take_module_name(void *context, const char *mount, const char *module, double version,
                             struct hash128 hash)
{
    (void)mount;
    (void)version;
    (void)hash;
    buffer_append_text(context, module);
}

/* Mounts the bundle in a host of its own. */
static enum status try_mount(struct slice bundle, struct buffer *name, struct buffer *why)
{
    struct tree *tree = tree_new();
    struct vm *vm = vm_new(tree, LUA_BYTES);
    enum status status = vm_mount_scratch(vm, bundle, why);
    if (status == STATUS_OK && name != NULL)
        vm_mounts(vm, take_module_name, name);
    vm_free(vm);
    tree_free(tree);
    return status;
}

/* Opens the bundle's format in a host of its own. */
static enum status try_format(struct slice bundle, struct buffer *why)
{
    struct format *format = NULL;
    enum status status = format_try(bundle, LUA_BYTES, why);
    if (status == STATUS_OK)
        status = format_open(bundle, LUA_BYTES, RUNTIME_NEWEST, &format, why);
    format_close(format);
    return status;
}

/* Opens the bundle's policy, in a room of its own as ever. */
static enum status try_policy(struct slice bundle, struct buffer *why)
{
    struct tree *tree = tree_new();
    struct policy *policy = NULL;
    enum status status = policy_open(bundle, tree, slice_text("apart"), RUNTIME_NEWEST, true, &policy, why);
    policy_close(policy);
    tree_free(tree);
    return status;
}

enum status bundle_check(struct slice bundle, struct buffer *why)
{
    enum bundle_kind kind = BUNDLE_MACHINE;
    if (bundle.size > BUNDLE_BYTES_MAX) {
        buffer_append_text(why, "a module has at most 8 MiB, with the files that it requires");
        return STATUS_INVALID;
    }
    if (bundle_kind(bundle, &kind) == STATUS_OK && kind == BUNDLE_FORMAT)
        return try_format(bundle, why);
    if (kind == BUNDLE_POLICY)
        return try_policy(bundle, why);
    return try_mount(bundle, NULL, why); /* no bundle at all: it says so */
}

/* --- building --------------------------------------------------------------------------------------------------------------------- */

struct file {
    char name[BUNDLE_NAME_BYTES];
    char wanted_by[BUNDLE_NAME_BYTES + 48]; /* "kv.lua:3: " */
    struct buffer source;
};

struct build {
    bundle_read read;
    void *context;
    const char *path;           /* of the main file, as it was named */
    char directory[PATH_BYTES]; /* with its slash */
    struct file *files;
    size_t count;
    struct buffer *why;
    bool failed;
    const char *wanting; /* the file whose requires are being followed */
    bool as_named;       /* the main file was read by its path as it is */
};

/* A module that ships as source becomes part of the bundle, like the files beside the main file. So the deployed code
 * runs, whatever a later binary ships. NULL: no such module ships. */
static const struct embed_file *find_shipped(struct slice module)
{
    char path[BUNDLE_NAME_BYTES + 16];
    if (module.size < 15 || module.size >= BUNDLE_NAME_BYTES || memcmp(module.data, "tidelock.policy", 15) != 0)
        return NULL;
    snprintf(path, sizeof path, "lua/tidelock/%.*s.lua", (int)(module.size - 9), (const char *)module.data + 9);
    for (unsigned long i = 0; i < embed_files_count; i++)
        if (strcmp(embed_files[i].path, path) == 0)
            return &embed_files[i];
    return NULL;
}

static void note_required(void *context, struct slice module, unsigned line)
{
    struct build *build = context;
    const char *wrong = NULL;
    if (build->failed)
        return;
    if (module.size >= BUNDLE_NAME_BYTES - 8 || memchr(module.data, '/', module.size) != NULL ||
        module.data[0] == '.')
        wrong = "name a file beside the module, like 'money' or 'lib.money'";
    else if (library_is_name(module))
        return;
    else if (module.size >= 9 && memcmp(module.data, "tidelock.", 9) == 0 && find_shipped(module) == NULL)
        wrong = "tidelock has no such module; a service may require tidelock.json, tidelock.csv, tidelock.hash, "
                "tidelock.base64 and tidelock.policy";
    for (size_t i = 0; i < build->count && wrong == NULL; i++)
        if (slice_equal(slice_text(build->files[i].name), module))
            return;
    if (wrong == NULL && build->count == BUNDLE_FILES_MAX)
        wrong = "a service has at most 256 files; join some of them";
    struct file file = {.name = ""};
    snprintf(file.wanted_by, sizeof file.wanted_by, "%s:%u: ", build->wanting, line);
    if (wrong != NULL) {
        say(build->why, "%srequire: %s", file.wanted_by, wrong);
        build->failed = true;
        return;
    }
    if (line == 0)
        file.wanted_by[0] = 0;
    build->files = mem_realloc(build->files, (build->count + 1) * sizeof *build->files);
    memcpy(file.name, module.data, module.size);
    build->files[build->count++] = file;
}

static void make_plain(struct build *build, const char *path, struct buffer *source)
{
    struct plain_fault fault;
    char where[PATH_BYTES + BUNDLE_NAME_BYTES + 32];
    if (source_plain(source, &fault))
        return;
    snprintf(where, sizeof where, "%s:%u:%u", path, fault.line, fault.column);
    say(build->why, "%s: %s", where, fault.what);
    build->failed = true;
}

/* The main file is the one that was named, greet.v2.lua or not; else, as with all others, the one that a module of that
 * name lies in. */
static enum status read_source(struct build *build, size_t at, const char *path, struct buffer *source)
{
    build->as_named = build->as_named || (at == 0 && build->read(build->context, build->path, source) == STATUS_OK);
    if (at == 0 && build->as_named)
        return STATUS_OK;
    buffer_clear(source);
    return build->read(build->context, path, source);
}

/* Reads the file of a module name and follows what it requires. */
static void read_file(struct build *build, size_t at)
{
    char path[PATH_BYTES + BUNDLE_NAME_BYTES + 8];
    char shown[BUNDLE_NAME_BYTES + 8];
    size_t directory = strlen(build->directory);
    snprintf(path, sizeof path, "%s%s.lua", build->directory, build->files[at].name);
    for (char *c = path + directory; *c != 0 && c < path + strlen(path) - 4; c++)
        if (*c == '.')
            *c = '/';
    snprintf(shown, sizeof shown, "%s.lua", build->files[at].name);
    struct buffer source = {0};
    const struct embed_file *shipped = find_shipped(slice_text(build->files[at].name));
    enum status status = STATUS_OK;
    if (shipped != NULL)
        buffer_append(&source, shipped->data, shipped->size);
    else
        status = read_source(build, at, path, &source);
    if (status != STATUS_OK || source.size > BUNDLE_SOURCE_MAX) {
        char what[PATH_BYTES + 2 * BUNDLE_NAME_BYTES + 64];
        snprintf(what, sizeof what, "%s%s", build->files[at].wanted_by, at == 0 ? build->path : path);
        say(build->why, status == STATUS_OK ? "%s: larger than 1 MiB%s" : "%s: cannot be read: %s", what,
            status == STATUS_OK ? "" : status_text(status));
        build->failed = true;
    }
    if (!build->failed && shipped == NULL)
        make_plain(build, at == 0 ? build->path : path, &source);
    build->wanting = shown;
    if (!build->failed &&
        lexer_check(buffer_slice(&source), shown, RUNTIME_NEWEST, build->why, note_required, build) != STATUS_OK)
        build->failed = true;
    build->wanting = build->path;     /* `shown` ends with this call */
    build->files[at].source = source; /* note_required may have moved the list */
}

static void pack_bundle(const struct build *build, enum bundle_kind kind, struct slice mount, struct buffer *bundle)
{
    pack_array(bundle, 5);
    pack_u64(bundle, 1);
    pack_text(bundle, slice_text(bundle_kind_name(kind)));
    pack_text(bundle, mount);
    pack_text(bundle, slice_text(build->files[0].name));
    pack_array(bundle, (uint32_t)build->count);
    const char *last = NULL;
    for (size_t round = 0; round < build->count; round++) {
        const struct file *file = round == 0 ? &build->files[0] : NULL;
        for (size_t i = 1; i < build->count && round > 0; i++)
            if ((last == NULL || strcmp(build->files[i].name, last) > 0) &&
                (file == NULL || strcmp(build->files[i].name, file->name) < 0))
                file = &build->files[i];
        if (round > 0)
            last = file->name;
        pack_array(bundle, 2);
        pack_text(bundle, slice_text(file->name));
        pack_text(bundle, buffer_slice(&file->source));
    }
}

/* Packed, a bundle also has a head with its kind and its mount. */
static void check_size(struct build *build)
{
    struct buffer bundle = {0};
    char size[24];
    pack_bundle(build, BUNDLE_MACHINE, slice_text("unnamed"), &bundle);
    snprintf(size, sizeof size, "%zu", bundle.size);
    build->failed = bundle.size > BUNDLE_BYTES_MAX;
    if (build->failed)
        say(build->why,
            "%s: with the files that it requires, it has %s bytes, and a module has at most 8 MiB; store large "
            "data in maps",
            build->path, size);
    buffer_close(&bundle);
}

/* Loads the module to find out its kind. */
static enum bundle_kind own_kind(const struct build *build)
{
    struct buffer bundle = {0};
    pack_bundle(build, BUNDLE_FORMAT, slice_make(NULL, 0), &bundle);
    enum bundle_kind kind = format_look(buffer_slice(&bundle));
    buffer_close(&bundle);
    return kind; /* of one that does not load, the check says why */
}

/* The name that a service gives itself, found by loading it. */
static enum status own_name(const struct build *build, struct buffer *name, struct buffer *why)
{
    struct buffer bundle = {0};
    pack_bundle(build, BUNDLE_MACHINE, slice_text("unnamed"), &bundle);
    enum status status = try_mount(buffer_slice(&bundle), name, why);
    buffer_close(&bundle);
    return status;
}

static bool is_reserved(struct slice name)
{
    static const char *const reserved[] = {"tidelock", "watch", "status", "batch"};
    for (size_t i = 0; i < sizeof reserved / sizeof reserved[0]; i++)
        if (slice_equal(name, slice_text(reserved[i])))
            return true;
    return false;
}

/* A service's mount: as given, or the module's own name. */
static void settle_mount(struct build *build, struct buffer *name, struct buffer *why)
{
    if (name->size == 0 && own_name(build, name, why) != STATUS_OK) {
        build->failed = true;
        return;
    }
    if (module_is_word(buffer_slice(name)) && !is_reserved(buffer_slice(name)))
        return;
    buffer_append_byte(name, 0);
    say(why,
        "mount '%s': use at most 48 of a-z, 0-9 and _, and begin with a letter; tidelock, watch, status and batch "
        "are reserved%s",
        (const char *)name->data, "");
    build->failed = true;
}

/* Says why no module can be called so; NULL: it can. */
static const char *object_to_name(struct slice name)
{
    if (name.size == 0 || name.size >= BUNDLE_NAME_BYTES - 8)
        return "this does not name a file; name a module, like kv.lua";
    if (name.data[0] == '.')
        return "the name of a module's file does not begin with a dot";
    if (library_is_name(name) ||
        (name.size >= 9 && memcmp(name.data, "tidelock.", 9) == 0 && find_shipped(name) == NULL))
        return "tidelock's own modules are called so; give the file another name";
    return NULL;
}

/* Messages call the main file NAME.lua. If it was named, say, service.txt, the one that begins with its name gets the name that people know. */
static void name_as_given(const struct build *build, const char *file, struct buffer *why)
{
    const size_t size = strlen(file);
    if (!build->as_named || (size > 4 && strcasecmp(file + size - 4, ".lua") == 0) || why->size < size + 5 ||
        memcmp(why->data, file, size) != 0 || memcmp(why->data + size, ".lua:", 5) != 0)
        return;
    memmove(why->data + size, why->data + size + 4, why->size - size - 4);
    why->size -= 4;
}

enum status bundle_build(enum bundle_kind kind, const char *mount, const char *path, bundle_read read,
                         void *context, struct buffer *bundle, struct buffer *why)
{
    struct build build = {.read = read, .context = context, .why = why, .path = path, .wanting = path};
    const char *slash = strrchr(path, '/');
    const char *file = slash != NULL ? slash + 1 : path;
    size_t size = strlen(file);
    if (size > 4 && strcasecmp(file + size - 4, ".lua") == 0)
        size -= 4;
    const char *wrong = object_to_name(slice_make(file, size));
    if (wrong != NULL || (size_t)(file - path) >= sizeof build.directory) {
        say(why, "%s: %s", path, wrong != NULL ? wrong : "this path is too long");
        return STATUS_INVALID;
    }
    memcpy(build.directory, path, (size_t)(file - path));
    note_required(&build, slice_make(file, size), 0);
    for (size_t i = 0; i < build.count && !build.failed; i++)
        read_file(&build, i);
    if (!build.failed)
        check_size(&build);
    struct buffer name = {0};
    if (!build.failed && kind == BUNDLE_ANY)
        kind = own_kind(&build);
    if (!build.failed && kind == BUNDLE_MACHINE) {
        buffer_append_text(&name, mount);
        settle_mount(&build, &name, why);
    }
    if (!build.failed) {
        pack_bundle(&build, kind, buffer_slice(&name), bundle);
        build.failed = bundle_check(buffer_slice(bundle), why) != STATUS_OK;
    }
    for (size_t i = 0; i < build.count; i++)
        buffer_close(&build.files[i].source);
    mem_free(build.files);
    buffer_close(&name);
    if (build.failed)
        name_as_given(&build, file, why);
    return build.failed ? STATUS_INVALID : STATUS_OK;
}
