/* Batches and records of message format v2 (KIP-98), many at once: where their parts are, and new ones made of parts.
 * Lengths and places come from others' data: nothing is read or added before it is compared with what is there. */

#define _GNU_SOURCE /* memmem */
#include <stdint.h>
#include <string.h>
#if defined(__x86_64__)
#include <nmmintrin.h>
#define WITH_CRC __attribute__((target("sse4.2,crc32"))) /* every such processor since 2008 */
#define CRC_8 _mm_crc32_u64
#define CRC_1 _mm_crc32_u8
#else
#include <arm_acle.h>
#define WITH_CRC __attribute__((target("+crc"))) /* every one of ARMv8.1 */
#define CRC_8 __crc32cd
#define CRC_1 __crc32cb
#endif

/* What is told of each batch; `BATCH_COLUMNS` in codec.py has the same names in the same order. */
enum { BEGIN, BATCH_END, BASE_OFFSET, BATCH_ATTRIBUTES, LAST_DELTA, BASE_TIME, MAX_TIME, RECORDS, BATCH_COLUMNS };

/* What is told of each record, likewise: `COLUMNS`. */
enum {
    ATTRIBUTES, OFFSET, TIMESTAMP, CONTENT, KEY, KEY_SIZE, VALUE, VALUE_SIZE, COUNT_AT, COUNT, HEADERS_AT, END, COLUMNS
};

typedef struct {
    int64_t records, size, last_offset_delta, base_offset, base_timestamp;
    int64_t append_timestamp; /* of all its records, if the broker set it; else -1 */
} batch;

static uint64_t big(const uint8_t *at, int bytes)
{
    uint64_t value = 0;
    while (bytes--)
        value = value << 8 | *at++;
    return value;
}

WITH_CRC static uint32_t crc32c(const uint8_t *at, const uint8_t *end)
{
    uint64_t crc = 0xFFFFFFFF, eight;
    for (; end - at >= 8; at += 8) {
        memcpy(&eight, at, 8);
        crc = CRC_8((uint32_t)crc, eight);
    }
    for (; at < end; at++)
        crc = CRC_1((uint32_t)crc, *at);
    return ~(uint32_t)crc;
}

/* Fills `columns`, one behind the other, each with room for `rows` numbers, with the whole batches in `data`; one that
 * is cut off at the end is left out. Returns how many there are; -1: one is damaged, or of an older format. */
int64_t batches(const uint8_t *data, int64_t size, int64_t rows, int64_t *columns)
{
    int64_t found = 0, begin = 0;
    while (size - begin >= 12 && found < rows) {
        const uint8_t *at = data + begin;
        int64_t length = (int32_t)big(at + 8, 4), end = begin + 12 + length;
        if (length >= 0 && end > size)
            break;
        if (length < 61 - 12)
            return -1;
        int64_t delta = (int32_t)big(at + 23, 4), records = (int32_t)big(at + 57, 4);
        if (at[16] != 2 || records < 0 || delta < 0 || records > delta + 1 || crc32c(at + 21, data + end) != big(at + 17, 4))
            return -1;
        int64_t told[BATCH_COLUMNS] = {
            begin, end, (int64_t)big(at, 8), (int64_t)big(at + 21, 2), delta, (int64_t)big(at + 27, 8),
            (int64_t)big(at + 35, 8), records,
        };
        for (int column = 0; column < BATCH_COLUMNS; column++)
            columns[column * rows + found] = told[column];
        found++;
        begin = end;
    }
    return found;
}

/* Reads a zigzag varint before `end` and returns what follows it; NULL: it isn't whole, or has no end. */
static const uint8_t *number(const uint8_t *at, const uint8_t *end, int64_t *found)
{
    uint64_t value = 0;
    for (int shift = 0; shift < 64 && at < end; shift += 7) {
        uint8_t byte = *at++;
        value |= (uint64_t)(byte & 0x7F) << shift;
        if (byte < 0x80) {
            *found = (int64_t)(value >> 1) ^ -(int64_t)(value & 1);
            return at;
        }
    }
    return NULL;
}

/* A field behind its length, which is -1 for none. */
static const uint8_t *field(const uint8_t *at, const uint8_t *end, const uint8_t **begin, int64_t *size)
{
    if (!(at = number(at, end, size)) || *size < -1 || *size > end - at)
        return NULL;
    *begin = at;
    return *size > 0 ? at + *size : at;
}

static int record(const uint8_t *data, const uint8_t **next, const uint8_t *stop, const batch *of, int64_t **to)
{
    const uint8_t *at = *next, *end, *content, *key, *value, *count_at;
    int64_t length, time, delta, key_size, value_size, count;
    if (!(at = number(at, stop, &length)) || length < 1 || length > stop - at)
        return 0;
    end = at + length;
    *to[ATTRIBUTES]++ = *at++;
    if (!(at = number(at, end, &time)) || !(at = number(at, end, &delta)) || delta < 0 || delta > of->last_offset_delta)
        return 0;
    content = at;
    if (!(at = field(at, end, &key, &key_size)) || !(at = field(at, end, &value, &value_size)))
        return 0;
    count_at = at;
    if (!(at = number(at, end, &count)) || count < 0 || count > end - at)
        return 0;
    *to[OFFSET]++ = of->base_offset + delta;
    *to[TIMESTAMP]++ = of->append_timestamp >= 0 ? of->append_timestamp
                                                 : (int64_t)((uint64_t)of->base_timestamp + (uint64_t)time);
    *to[CONTENT]++ = content - data;
    *to[KEY]++ = key - data;
    *to[KEY_SIZE]++ = key_size;
    *to[VALUE]++ = value - data;
    *to[VALUE_SIZE]++ = value_size;
    *to[COUNT_AT]++ = count_at - data;
    *to[COUNT]++ = count;
    *to[HEADERS_AT]++ = at - data;
    *to[END]++ = end - data;
    *next = end;
    return 1;
}

/* Fills `columns`, one behind the other, each with a number for each of the `rows` records of all batches. Returns -1,
 * or the first batch that isn't as many whole records as it says. */
int64_t scan(const uint8_t *data, int64_t batches, const batch *of, int64_t rows, int64_t *columns)
{
    int64_t *to[COLUMNS];
    for (int column = 0; column < COLUMNS; column++)
        to[column] = columns + column * rows;
    const uint8_t *next = data, *stop = data;
    for (int64_t index = 0; index < batches; index++, of++) {
        stop += of->size;
        for (int64_t left = of->records; left > 0; left--)
            if (!record(data, &next, stop, of, to))
                return index;
        if (next != stop)
            return index;
    }
    return -1;
}

/* Finds the earliest and the latest timestamp of a batch's records, as differences from the batch's own: `found` gets
 * both. Returns whether `data` is so many whole records. Of each only the beginning is read. */
int64_t time_span(const uint8_t *data, int64_t size, int64_t records, int64_t *found)
{
    const uint8_t *at = data, *stop = data + size;
    int64_t length, time, earliest = INT64_MAX, latest = INT64_MIN;
    for (; records > 0; records--) {
        if (!(at = number(at, stop, &length)) || length < 1 || length > stop - at || !number(at + 1, at + length, &time))
            return 0;
        earliest = time < earliest ? time : earliest;
        latest = time > latest ? time : latest;
        at += length;
    }
    found[0] = earliest;
    found[1] = latest;
    return at == stop;
}

enum { MOST_NEEDLES = 8, BLOCK = 128 };

/* Where a needle first begins, or `stop`. Compilers make vector instructions of the inner loop, which passes a block
 * by four bytes of the needle, several times as fast as memmem. */
static const uint8_t *find(const uint8_t *at, const uint8_t *stop, const uint8_t *needle, int64_t size)
{
    const int64_t last = size - 1, early = size / 3, late = 2 * size / 3;
    const uint8_t *found;
    for (; stop - at >= BLOCK + last; at += BLOCK) {
        uint8_t maybe = 0;
        for (int64_t i = 0; i < BLOCK; i++)
            maybe |= (at[i] == needle[0]) & (at[i + early] == needle[early]) & (at[i + late] == needle[late]) &
                     (at[i + last] == needle[last]);
        if (maybe && (found = memmem(at, (size_t)(BLOCK + last), needle, (size_t)size)))
            return found;
    }
    return (found = memmem(at, (size_t)(stop - at), needle, (size_t)size)) ? found : stop;
}

/* Copies the records of a batch in which one of `count` needles begins. `amount` has the number and the bytes of all
 * records, and gets those of the copied ones. Returns 0 if a needle is there, and `data` isn't so many whole records. */
int sift(const uint8_t *data, int64_t *amount, int count, const uint8_t **needles, const int64_t *sizes, uint8_t *to)
{
    const uint8_t *at = data, *stop = data + amount[1], *next[MOST_NEEDLES], *nearest = stop, *end;
    int64_t left = amount[0], length;
    amount[0] = amount[1] = 0;
    for (int index = 0; index < count; index++)
        if ((next[index] = find(at, stop, needles[index], sizes[index])) < nearest)
            nearest = next[index];
    if (nearest == stop)
        return 1;
    for (; left > 0; left--, at = end) {
        if (!(end = number(at, stop, &length)) || length < 1 || length > stop - end)
            return 0;
        if (nearest >= (end += length))
            continue;
        memcpy(to + amount[1], at, (size_t)(end - at));
        amount[0]++;
        amount[1] += end - at;
        nearest = stop;
        for (int index = 0; index < count; index++) {
            if (next[index] < end)
                next[index] = find(end, stop, needles[index], sizes[index]);
            nearest = next[index] < nearest ? next[index] : nearest;
        }
    }
    return at == stop;
}

static uint8_t *put(uint8_t *out, int64_t number)
{
    uint64_t value = ((uint64_t)number << 1) ^ (uint64_t)(number >> 63);
    for (; value > 0x7F; value >>= 7)
        *out++ = (uint8_t)(value | 0x80);
    *out++ = (uint8_t)value;
    return out;
}

static int64_t width(int64_t number)
{
    uint64_t value = ((uint64_t)number << 1) ^ (uint64_t)(number >> 63);
    int64_t bytes = 1;
    for (; value > 0x7F; value >>= 7)
        bytes++;
    return bytes;
}

/* Writes records in order, each of all its parts behind attributes, time and offset. Addresses and sizes are those of
 * the first part of all records, then those of the second. Returns how many bytes it took. */
int64_t pack(int64_t records, const int64_t *attributes, const int64_t *times, int64_t parts, const int64_t *addresses,
             const int64_t *sizes, uint8_t *to)
{
    uint8_t *out = to;
    for (int64_t index = 0; index < records; index++) {
        int64_t size = 1 + width(times[index]) + width(index);
        for (int64_t at = index; at < parts * records; at += records)
            size += sizes[at];
        out = put(out, size);
        *out++ = (uint8_t)attributes[index];
        out = put(put(out, times[index]), index);
        for (int64_t at = index; at < parts * records; at += records) {
            memcpy(out, (const void *)(intptr_t)addresses[at], (size_t)sizes[at]);
            out += sizes[at];
        }
    }
    return out - to;
}

/* Writes what is at these addresses, one behind the other. */
void gather(int64_t count, const int64_t *addresses, const int64_t *sizes, uint8_t *to)
{
    for (int64_t index = 0; index < count; index++) {
        memcpy(to, (const void *)(intptr_t)addresses[index], (size_t)sizes[index]);
        to += sizes[index];
    }
}

/* Writes values that are a text with a number behind it, each behind its length. `bounds` get where each begins, and
 * the end. */
void numbered(int64_t count, const int64_t *numbers, const uint8_t *text, int64_t size, uint8_t *to, int64_t *bounds)
{
    uint8_t *out = to, digits[20];
    for (int64_t index = 0; index < count; index++) {
        uint64_t left = (uint64_t)numbers[index];
        int first = sizeof digits;
        do
            digits[--first] = (uint8_t)('0' + left % 10);
        while (left /= 10);
        bounds[index] = out - to;
        out = put(out, size + (int64_t)sizeof digits - first);
        memcpy(out, text, (size_t)size);
        out += size;
        memcpy(out, digits + first, sizeof digits - (size_t)first);
        out += sizeof digits - (size_t)first;
    }
    bounds[count] = out - to;
}

/* Of two polynomials over GF(2), modulo that of CRC-32C; the highest bit is x^0. */
static uint32_t product(uint32_t one, uint32_t other)
{
    uint32_t found = 0;
    for (uint32_t bit = 1u << 31; bit; bit >>= 1) {
        if (one & bit)
            found ^= other;
        other = other & 1 ? other >> 1 ^ 0x82F63B78 : other >> 1;
    }
    return found;
}

/* What a difference of two CRCs becomes by so many bytes that follow and are the same for both. */
uint32_t shifted(uint32_t difference, int64_t bytes)
{
    for (uint32_t power = 1u << 23; bytes; bytes >>= 1, power = product(power, power))
        if (bytes & 1)
            difference = product(power, difference);
    return difference;
}
