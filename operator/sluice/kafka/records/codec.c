/* Parses and builds Kafka's record batches (message format v2, KIP-98). It is written in C because parsing each record
 * in Python would cost more than everything else that a replay does with it. codec.py, compiled.py and sieve.py call
 * it through ctypes, and setup.py builds it.
 *
 * Parsing copies no keys or values. It fills columns: arrays with one number for each record, such as the position of
 * its key. Python then filters whole columns with numpy, and `pack` builds new records from the selected byte ranges.
 *
 * A batch starts with a header of 61 bytes, in big-endian. These are the positions of the fields that are read here:
 *
 *      0 base offset    8 length of the rest    16 format version    17 CRC-32C of the bytes from 21 on
 *     21 attributes    23 last offset delta     27 base timestamp    35 max timestamp    57 number of records
 *
 * A record consists of its length, one byte of attributes, a timestamp delta, an offset delta, the key, the value, the
 * number of headers, and the headers. Its numbers are zigzag varints. The key and the value start with their length.
 *
 * Any producer can write any bytes, so every length from the data is checked before it is used. Compare it with the
 * remaining size (`length > stop - at`), because adding it to a pointer first could overflow. In contrast, addresses
 * and output buffers from Python are trusted: nothing here allocates memory or checks that an output has room. */

#define _GNU_SOURCE /* memmem */
#include <stdint.h>
#include <string.h>
#if defined(__x86_64__)
#include <nmmintrin.h>
#define WITH_CRC __attribute__((target("sse4.2,crc32"))) /* available since 2008 */
#define CRC_8 _mm_crc32_u64
#define CRC_1 _mm_crc32_u8
#else
#include <arm_acle.h>
#define WITH_CRC __attribute__((target("+crc"))) /* required since ARMv8.1 */
#define CRC_8 __crc32cd
#define CRC_1 __crc32cb
#endif

/* The columns for batches. Keep them in the same order as `BATCH_COLUMNS` in codec.py. */
enum { BEGIN, BATCH_END, BASE_OFFSET, BATCH_ATTRIBUTES, LAST_DELTA, BASE_TIME, MAX_TIME, RECORDS, BATCH_COLUMNS };

/* The columns for records. Keep them in the same order as `COLUMNS` in codec.py. CONTENT is the position of the key's
 * length, from which on a record can be copied unchanged. COUNT is the number of headers, and COUNT_AT its position. */
enum {
    ATTRIBUTES, OFFSET, TIMESTAMP, CONTENT, KEY, KEY_SIZE, VALUE, VALUE_SIZE, COUNT_AT, COUNT, HEADERS_AT, END, COLUMNS
};

/* One row of the array that `index_records` in codec.py passes in, so the order of the fields matters. */
typedef struct {
    int64_t records, size, last_offset_delta, base_offset, base_timestamp;
    int64_t append_timestamp; /* with LogAppendTime, the timestamp of all its records; otherwise -1 */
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

/* Parses the batch headers in `data` into `columns`, which are consecutive arrays of `rows` numbers each. Returns the
 * number of batches, or -1 if one is damaged or has an older format. An incomplete last batch is ignored, because
 * Kafka cuts a Fetch response off at its size limit. */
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
        /* Compaction can leave fewer records than the batch has offsets, but there are never more. */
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

/* Reads a zigzag varint. Returns the position after it, or NULL if it is cut off at `end` or is too long. */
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

/* Reads a key or value, whose length is -1 for null. Returns the position after it, or NULL if it doesn't fit. */
static const uint8_t *field(const uint8_t *at, const uint8_t *end, const uint8_t **begin, int64_t *size)
{
    if (!(at = number(at, end, size)) || *size < -1 || *size > end - at)
        return NULL;
    *begin = at;
    return *size > 0 ? at + *size : at;
}

/* Parses the record at `*next`, and appends it to the columns `to`. Returns 0 if it is malformed. */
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
    /* The sum is unsigned because a producer can make it overflow, which is undefined for signed numbers. */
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

/* Parses the uncompressed records of several batches into `columns`, which are consecutive arrays of `rows` numbers
 * each. Returns -1 on success, and otherwise the index of the first batch whose records don't match its header. */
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

/* Stores the lowest and the highest timestamp delta of a batch's records in `found`. The batch header only has the
 * first and the highest timestamp, and the first isn't always the lowest. Returns whether `data` consists of exactly
 * `records` records. */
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

/* Returns the first occurrence of a needle, or `stop`. The inner loop compares four bytes of the needle at every
 * position of a block, and memmem only runs if they all match somewhere. That is several times as fast as memmem alone
 * because compilers vectorize the loop. Keep it free of branches (`&`, not `&&`) so that they can. */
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

/* Copies to `to` each record in which one of `count` needles starts, so that a search only has to parse those. The
 * needles are searched for in the whole batch, and a batch without a match isn't split into records at all. A match
 * may lie in any part of a record, so the caller still has to apply its real filter.
 *
 * `amount` holds the number of records and their size in bytes: of `data` on entry, and of `to` on return. Returns 0 if
 * there is a match but the records are malformed. */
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

/* Writes a zigzag varint, and returns the position after it. */
static uint8_t *put(uint8_t *out, int64_t number)
{
    uint64_t value = ((uint64_t)number << 1) ^ (uint64_t)(number >> 63);
    for (; value > 0x7F; value >>= 7)
        *out++ = (uint8_t)(value | 0x80);
    *out++ = (uint8_t)value;
    return out;
}

/* Returns the number of bytes that `put` writes. */
static int64_t width(int64_t number)
{
    uint64_t value = ((uint64_t)number << 1) ^ (uint64_t)(number >> 63);
    int64_t bytes = 1;
    for (; value > 0x7F; value >>= 7)
        bytes++;
    return bytes;
}

/* Builds records with the offset deltas 0, 1, 2 and so on. Everything after a record's offset delta is copied from its
 * `parts` byte ranges. `addresses` and `sizes` list the first part of every record, then the second part of every
 * record, and so on. Returns the number of bytes written. */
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

/* Concatenates byte ranges. */
void gather(int64_t count, const int64_t *addresses, const int64_t *sizes, uint8_t *to)
{
    for (int64_t index = 0; index < count; index++) {
        memcpy(to, (const void *)(intptr_t)addresses[index], (size_t)sizes[index]);
        to += sizes[index];
    }
}

/* For each number, writes a length followed by `text` and the number's decimal digits, which is how a header's value is
 * encoded. `bounds` receives the start of each result, and the end of the last. */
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

/* Multiplies two polynomials over GF(2), modulo the polynomial of CRC-32C. As in the CRC, the highest bit is x^0. */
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

/* Given the XOR of the CRCs of two inputs of equal length, returns that XOR after the same `bytes` bytes are appended
 * to both. With this, producer_header.py updates a batch's CRC after changing its header, without reading its records.
 *
 * A CRC is linear, so each appended byte multiplies the difference by x^8, whatever its value. `power` starts as x^8
 * (bit 23), and is squared for each bit of `bytes`. */
uint32_t shifted(uint32_t difference, int64_t bytes)
{
    for (uint32_t power = 1u << 23; bytes; bytes >>= 1, power = product(power, power))
        if (bytes & 1)
            difference = product(power, difference);
    return difference;
}
