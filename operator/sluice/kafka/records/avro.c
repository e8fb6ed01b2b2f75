/* Validates Avro values, and converts them to another schema, without building Python objects. The encoding is
 * specified at https://avro.apache.org/docs/1.12.0/specification/#binary-encoding.
 *
 * This file knows nothing about schemas. It is an interpreter for a plan, which schema/avro_resolution.py derives from
 * two schemas and schema/avro_native_conversion_steps.py lays out as an array of 64-bit words. Each step of a plan reads a part of the
 * value, checks it, and may write it. For example, this plan converts a record {id: int, note: string} to a schema in
 * which id is a double, note is removed, and a new field has a default:
 *
 *     SEQUENCE
 *         NUMBER    output AS_DOUBLE
 *         TEXT      output NOTHING, size PREFIXED
 *         CONSTANT  the encoded default
 *
 * The plan is trusted, but the values come from any producer. So every length is checked before it is used, and the
 * depth, the work and the output for one value are limited. Inside this file, functions return 0 on success and a
 * positive error otherwise, which TRY passes on. The two exported functions return errors as negative numbers.
 *
 * avro_plan.py repeats the operations, outputs and error codes below, so change both files together. */

#include <stdint.h>
#include <string.h>

/* A step consists of the first four of these words, the offsets of its COUNT children in the plan, and its data. */
enum { OP, SIZE, OUTPUT, COUNT, CHILDREN };

enum {
    SEQUENCE, /* runs its children */
    REORDER,  /* the same, and then reorders their output; the data lists SIZE children in the new order */
    SWITCH,   /* a union or enum: reads an index of up to SIZE bytes, and runs that child */
    BLOCKS,   /* an array or map. If SIZE is PREFIXED, its child reads each item; otherwise skips SIZE bytes each */
    NUMBER,   /* a varint of up to SIZE bytes (5 for an int, 10 for a long); its children are checks */
    BOOLEAN,
    TEXT,     /* SIZE bytes, or PREFIXED by their length, or the REST of the value; its children are checks */
    CONSTANT, /* writes SIZE bytes of data */
    FAIL,
    BELOW,    /* checks that a number is from 0 to SIZE - 1 */
    UTF8,
    UUID,
    DIGITS,   /* checks a decimal: the data has the largest and the smallest one, of SIZE bytes each */
    RESCALE,  /* as NUMBER, but writes it in another unit: the data has a factor and a divisor. Nothing is rounded */
};
/* The OUTPUT of a step: how it writes what it has read. */
enum { NOTHING, SAME, WITH_LENGTH, AS_FLOAT, AS_DOUBLE };
enum { PREFIXED = -1, REST = -2 };

/* An error (a "misfit") is the step's offset * CODES + one of these, so that Python can report the field. The codes up
 * to GROWN are about the whole value, and have no offset. NO_ROOM asks the caller to retry with a larger buffer. */
enum { NO_ROOM = 1, SHORT, LONG, DEEP, PARTS, GROWN, CUT_OFF, LARGE, NEGATIVE, BLOCK, REFUSED, CODES = 16 };

/* Limits for one value. Its size alone limits nothing: a few bytes can declare an array of billions of nulls, which
 * take no space, or of empty records, each of which is filled with defaults. */
enum { DEEPEST = 2000, MARKS = 16384, STEPS = 4000000, STEPS_PER_BYTE = 64, GROWTH = 16 << 20, GROWTH_PER_BYTE = 16 };

typedef struct {
    const int64_t *plan;
    const uint8_t *at, *end;
    uint8_t *out, *full;
    int64_t steps, marked;
    uint8_t *marks[MARKS]; /* a stack: where each child's output starts, for the REORDER steps that are running */
} state;

#define TRY(call) do { int64_t failed = (call); if (failed) return failed; } while (0)
#define MISFIT(step, code) (((step) - s->plan) * CODES + (code))

static inline int64_t read_number(state *s, const int64_t *step, int64_t longest, int64_t *found)
{
    uint64_t value = 0;
    for (int count = 0; count < longest; count++) {
        if (s->at == s->end)
            return SHORT;
        uint8_t byte = *s->at++;
        value |= (uint64_t)(byte & 0x7F) << 7 * count;
        if (byte < 0x80) {
            *found = (int64_t)(value >> 1) ^ -(int64_t)(value & 1);
            /* The last possible byte has room for more bits than the type: an int uses 4 of them, and a long 1. */
            return count + 1 == longest && byte >> (longest == 5 ? 4 : 1) ? MISFIT(step, LARGE) : 0;
        }
    }
    return MISFIT(step, CUT_OFF);
}

static inline int64_t put(state *s, const void *bytes, int64_t size)
{
    if (size > s->full - s->out)
        return NO_ROOM;
    memcpy(s->out, bytes, size);
    s->out += size;
    return 0;
}

static inline int64_t put_number(state *s, int64_t number)
{
    for (uint64_t rest = (uint64_t)number << 1 ^ (uint64_t)(number >> 63); s->out < s->full; rest >>= 7) {
        *s->out++ = rest < 0x80 ? rest : rest | 0x80;
        if (rest < 0x80)
            return 0;
    }
    return NO_ROOM;
}

static int is_utf8(const uint8_t *at, const uint8_t *end)
{
    while (at < end) {
        uint64_t eight; /* most text is ASCII, which is skipped eight bytes at a time */
        if (end - at >= 8 && (memcpy(&eight, at, 8), !(eight & 0x8080808080808080))) {
            at += 8;
            continue;
        }
        uint32_t point = *at++;
        if (point < 0x80)
            continue;
        int more = point >= 0xF0 ? 3 : point >= 0xE0 ? 2 : 1;
        uint32_t least = more == 3 ? 0x10000 : more == 2 ? 0x800 : 0x80;
        if (point < 0xC0 || point > 0xF4 || end - at < more)
            return 0;
        for (point &= 0x3F >> more; more--; point = point << 6 | (*at++ & 0x3F))
            if (*at >> 6 != 2)
                return 0;
        /* Overlong encodings and surrogates are invalid too. */
        if (point < least || point > 0x10FFFF || (point >= 0xD800 && point <= 0xDFFF))
            return 0;
    }
    return 1;
}

static int is_uuid(const uint8_t *at, int64_t size)
{
    for (int place = 0; size == 36 && place < 36; place++) {
        int is_digit = (at[place] >= '0' && at[place] <= '9') || ((at[place] | 32) >= 'a' && (at[place] | 32) <= 'f');
        if (place == 8 || place == 13 || place == 18 || place == 23 ? at[place] != '-' : !is_digit)
            return 0;
    }
    return size == 36;
}

/* Returns whether a decimal fits its precision. The decimal and both bounds are big-endian two's complement numbers.
 * A negative decimal is compared with the lower bound, and any other with the upper. The shorter is sign-extended. */
static int has_digits(const uint8_t *at, int64_t size, const uint8_t *bounds, int64_t width)
{
    if (!size)
        return 0;
    uint8_t sign = at[0] >> 7 ? 0xFF : 0;
    const uint8_t *bound = sign ? bounds + width : bounds;
    for (int64_t left = size > width ? size : width; left; left--) {
        uint8_t ours = left > size ? sign : at[size - left], theirs = left > width ? sign : bound[width - left];
        if (ours != theirs)
            return sign ? ours > theirs : ours < theirs;
    }
    return 1;
}

/* Runs a step's checks. `number` is the value of a NUMBER, or the length of the TEXT that starts at `at`. */
static inline int64_t run_checks(state *s, const int64_t *step, const uint8_t *at, int64_t number)
{
    for (int64_t child = 0; child < step[COUNT]; child++) {
        const int64_t *check = s->plan + step[CHILDREN + child];
        int fits = check[OP] == UTF8    ? is_utf8(at, at + number)
                   : check[OP] == BELOW ? number >= 0 && number < check[SIZE]
                   : check[OP] == UUID  ? is_uuid(at, number)
                                        : has_digits(at, number, (const uint8_t *)(check + CHILDREN), check[SIZE]);
        if (!fits)
            return MISFIT(check, REFUSED);
    }
    return 0;
}

static inline int64_t run_number(state *s, const int64_t *step)
{
    int64_t number = 0;
    TRY(read_number(s, step, step[SIZE], &number));
    TRY(run_checks(s, step, s->at, number));
    if (step[OUTPUT] == AS_FLOAT)
        return put(s, &(float){(float)number}, 4);
    if (step[OUTPUT] == AS_DOUBLE)
        return put(s, &(double){(double)number}, 8);
    return step[OUTPUT] ? put_number(s, number) : 0;
}

static int64_t run_rescale(state *s, const int64_t *step)
{
    const int64_t *data = step + CHILDREN + step[COUNT];
    int64_t number = 0, factor = data[0], divisor = data[1];
    TRY(read_number(s, step, step[SIZE], &number));
    TRY(run_checks(s, step, s->at, number));
    if (number % divisor || number > INT64_MAX / factor || number < INT64_MIN / factor)
        return MISFIT(step, REFUSED);
    return put_number(s, number / divisor * factor);
}

static inline int64_t run_text(state *s, const int64_t *step)
{
    int64_t size = step[SIZE] == REST ? s->end - s->at : step[SIZE];
    if (step[SIZE] == PREFIXED)
        TRY(read_number(s, step, 10, &size));
    if (size < 0 || size > s->end - s->at)
        return size < 0 ? MISFIT(step, NEGATIVE) : SHORT;
    const uint8_t *begin = s->at;
    s->at += size;
    TRY(run_checks(s, step, begin, size));
    if (step[OUTPUT] == AS_DOUBLE) { /* a float, which is read as a TEXT of four bytes */
        float single;
        memcpy(&single, begin, 4);
        return put(s, &(double){single}, 8);
    }
    if (step[OUTPUT] == WITH_LENGTH)
        TRY(put_number(s, size));
    return step[OUTPUT] ? put(s, begin, size) : 0;
}

static int64_t run(state *s, int64_t offset, int levels);

/* An array or map is a series of blocks, and ends with an empty one. Each block starts with its number of items. If
 * that number is negative, the block's size in bytes follows. The output omits the size, which may change. */
static int64_t run_blocks(state *s, const int64_t *step, int levels)
{
    for (int64_t count = 1, length = 0; count;) {
        TRY(read_number(s, step, 10, &count));
        int has_length = count < 0;
        if (count == INT64_MIN) /* it can't be negated */
            return MISFIT(step, LARGE);
        if (has_length) {
            count = -count;
            TRY(read_number(s, step, 10, &length));
        }
        if (step[OUTPUT])
            TRY(put_number(s, count));
        const uint8_t *begin = s->at;
        if (step[SIZE] == PREFIXED)
            for (int64_t item = 0; item < count; item++)
                TRY(run(s, step[CHILDREN], levels));
        else if (step[SIZE] && count > (s->end - s->at) / step[SIZE])
            return SHORT;
        else
            s->at += count * step[SIZE];
        if (has_length && s->at - begin != length)
            return MISFIT(step, BLOCK);
    }
    return 0;
}

/* Fields have to be read in the old schema's order, but written in the new one's. So this writes them as they come,
 * appends them a second time in the right order, and moves that second copy over the first. */
static int64_t run_reorder(state *s, const int64_t *step, int levels)
{
    int64_t count = step[COUNT];
    if (count >= MARKS - s->marked)
        return DEEP;
    uint8_t **marks = s->marks + s->marked;
    s->marked += count + 1;
    for (int64_t child = 0; child < count; child++) {
        marks[child] = s->out;
        TRY(run(s, step[CHILDREN + child], levels));
    }
    marks[count] = s->out;
    for (const int64_t *order = step + CHILDREN + count, *last = order + step[SIZE]; order < last; order++)
        TRY(put(s, marks[*order], marks[*order + 1] - marks[*order]));
    memcpy(marks[0], marks[count], marks[count] - marks[0]);
    s->steps -= (marks[count] - marks[0]) / 64; /* nested records copy the same bytes again at every level */
    s->out = marks[count];
    s->marked -= count + 1;
    return 0;
}

static int64_t run(state *s, int64_t offset, int levels)
{
    const int64_t *step = s->plan + offset;
    int64_t index = 0;
    if (--s->steps < 0 || --levels < 0)
        return levels < 0 ? DEEP : PARTS;
    switch (step[OP]) {
    case SEQUENCE:
        for (index = 0; index < step[COUNT]; index++)
            TRY(run(s, step[CHILDREN + index], levels));
        return 0;
    case REORDER:
        return run_reorder(s, step, levels);
    case SWITCH:
        TRY(read_number(s, step, step[SIZE], &index));
        return index < 0 || index >= step[COUNT] ? MISFIT(step, REFUSED) : run(s, step[CHILDREN + index], levels);
    case BLOCKS:
        return run_blocks(s, step, levels);
    case NUMBER:
        return run_number(s, step);
    case RESCALE:
        return run_rescale(s, step);
    case BOOLEAN:
        if (s->at == s->end)
            return SHORT;
        return *s->at++ > 1 ? MISFIT(step, REFUSED) : step[OUTPUT] ? put(s, s->at - 1, 1) : 0;
    case TEXT:
        return run_text(s, step);
    case CONSTANT:
        return put(s, step + CHILDREN, step[SIZE]);
    default:
        return MISFIT(step, REFUSED);
    }
}

/* Runs the plan over one value. Returns the size of what it wrote to `out`, a misfit, or -NO_ROOM. */
int64_t avro_one(const int64_t *plan, const uint8_t *value, int64_t size, uint8_t *out, int64_t room)
{
    int64_t most = GROWTH + GROWTH_PER_BYTE * size;
    state s; /* no initializer, because clearing the 128 KiB of marks for every value would be slow */
    s.plan = plan, s.at = value, s.end = value + size, s.out = out, s.full = out + (room < most ? room : most);
    s.steps = STEPS + STEPS_PER_BYTE * size, s.marked = 0;
    int64_t failed = run(&s, 0, DEEPEST);
    if (failed)
        return failed == NO_ROOM && room >= most ? -GROWN : -failed;
    return s.at == s.end ? s.out - out : -LONG;
}

/* Runs the plan over many values, and writes `prefix` and the output of each to `out`. For each value, `results`
 * receives the size of both together, or a misfit, in which case nothing is written. Returns the number of values
 * processed, which is less than `count` if `out` is full. */
int64_t avro_many(const int64_t *plan, int64_t count, const uint8_t *const *values, const int64_t *sizes,
                  const uint8_t *prefix, int64_t prefix_size, uint8_t *out, int64_t room, int64_t *results)
{
    for (int64_t done = 0; done < count; done++) {
        if (room < prefix_size)
            return done;
        int64_t size = avro_one(plan, values[done], sizes[done], out + prefix_size, room - prefix_size);
        if (size == -NO_ROOM)
            return done;
        results[done] = size < 0 ? size : prefix_size + size;
        if (size >= 0) {
            memcpy(out, prefix, prefix_size);
            out += results[done], room -= results[done];
        }
    }
    return count;
}
