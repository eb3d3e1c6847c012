/* base/embed.h - what is embedded in the binary: the Lua files, the manual, the page for browsers, the examples.
 *
 * The Makefile generates the table from all files under lua/, src/web/ and src/script/work/, and the services in examples/ with their specs.
 * Where it builds the lab, it adds its WebAssembly and lessons as if they were in src/web/.
 */
#ifndef BASE_EMBED_H
#define BASE_EMBED_H

struct embed_file {
    const char *path; /* "lua/cli/call.lua" */
    const unsigned char *data;
    unsigned long size;
};

extern const struct embed_file embed_files[];
extern const unsigned long embed_files_count;

/* Gives back the memory of what was read of these files. The system reads them from the binary again when they are needed. */
void embed_give_back(void);

#endif
