/* wire/metrics_write.c - see wire/metrics_write.h. */
#include "wire/metrics_write.h"

#include <stdio.h>

#include "base/escape.h"

enum { LABEL_BYTES_MAX = 1024, NAME_BYTES_MAX = 128 };

static const struct {
    uint64_t us; /* the longest duration in this bucket */
    const char *seconds;
} bounds[METRICS_BUCKETS] = {{250, "0.00025"},    {500, "0.0005"},  {1000, "0.001"},  {2500, "0.0025"},
                             {5000, "0.005"},     {10000, "0.01"},  {25000, "0.025"}, {50000, "0.05"},
                             {100000, "0.1"},     {250000, "0.25"}, {1000000, "1"},   {5000000, "5"},
                             {UINT64_MAX, "+Inf"}};

static void line(struct buffer *out, const char *word, const char *name, const char *text)
{
    buffer_append_text(out, word);
    buffer_append_text(out, name);
    buffer_append_byte(out, ' ');
    buffer_append_text(out, text);
    buffer_append_byte(out, '\n');
}

void metrics_head(struct buffer *out, const char *name, const char *kind, const char *help)
{
    line(out, "# HELP ", name, help);
    line(out, "# TYPE ", name, kind);
}

/* Control characters and bytes that are not UTF-8 become \xNN, as in the log. */
static void write_text(struct buffer *out, struct slice text)
{
    char plain[LABEL_BYTES_MAX];
    const size_t size = escape_line(plain, sizeof plain, (const char *)text.data, text.size);
    for (size_t i = 0; i < size; i++) {
        if (plain[i] == '\\' || plain[i] == '"')
            buffer_append_byte(out, '\\');
        buffer_append_byte(out, (uint8_t)plain[i]);
    }
}

void metrics_sample(struct buffer *out, const char *name, const struct metrics_label *labels, size_t labels_count,
                    double value)
{
    char number[40];
    buffer_append_text(out, name);
    for (size_t i = 0; i < labels_count; i++) {
        buffer_append_byte(out, i == 0 ? '{' : ',');
        buffer_append_text(out, labels[i].name);
        buffer_append_text(out, "=\"");
        write_text(out, labels[i].value);
        buffer_append_byte(out, '"');
    }
    if (labels_count > 0)
        buffer_append_byte(out, '}');
    const bool whole = value >= 0 && value <= 9007199254740992.0 && (double)(uint64_t)value == value;
    const int size = snprintf(number, sizeof number, whole ? " %.0f\n" : " %.15g\n", value);
    buffer_append(out, number, (size_t)size);
}

void metrics_labelled(struct buffer *out, const char *name, const char *label, struct slice text, double value)
{
    metrics_sample(out, name, &(struct metrics_label){label, text}, 1, value);
}

void metrics_gauge(struct buffer *out, const char *name, const char *help, double value)
{
    metrics_head(out, name, "gauge", help);
    metrics_sample(out, name, NULL, 0, value);
}

void metrics_counter(struct buffer *out, const char *name, const char *help, double value)
{
    metrics_head(out, name, "counter", help);
    metrics_sample(out, name, NULL, 0, value);
}

/* --- histograms -------------------------------------------------------------------------------------------------------- */

void metrics_observe(struct metrics_histogram *histogram, uint64_t us)
{
    size_t at = 0;
    while (us > bounds[at].us)
        at++;
    histogram->counts[at]++;
    histogram->sum_us += us;
}

void metrics_histogram(struct buffer *out, const char *name, const struct metrics_label *label,
                       const struct metrics_histogram *histogram)
{
    struct metrics_label labels[2] = {{0}};
    const size_t own = label != NULL;
    char whole[NAME_BYTES_MAX];
    uint64_t count = 0;
    if (label != NULL)
        labels[0] = *label;
    labels[own].name = "le";
    snprintf(whole, sizeof whole, "%s_bucket", name);
    for (size_t i = 0; i < METRICS_BUCKETS; i++) { /* each has those below it, too */
        count = count + histogram->counts[i];
        labels[own].value = slice_text(bounds[i].seconds);
        metrics_sample(out, whole, labels, own + 1, (double)count);
    }
    snprintf(whole, sizeof whole, "%s_sum", name);
    metrics_sample(out, whole, labels, own, (double)histogram->sum_us / 1e6);
    snprintf(whole, sizeof whole, "%s_count", name);
    metrics_sample(out, whole, labels, own, (double)count);
}
