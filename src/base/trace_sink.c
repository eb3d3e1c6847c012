/* base/trace_sink.c - the narrative of the protocol core. It needs no system, so the lab has it, too. See base/trace.h. */
#include <stdio.h>

#include "base/trace.h"

void trace_write(const struct trace_sink *sink, const char *format, ...)
{
    char text[2048];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    sink->line(sink->context, text);
}
