// SPDX-License-Identifier: Apache-2.0
// Generated from src/base/layout by scripts/gen.ts. Not edited.

/** The filter of regular networks follows, then a SampleRing for each reader. */
export const OVERLOAD_HEAD_SIZE = 64;
/** u32. Not zero: regular networks and valid cookies are answered first. */
export const OVERLOAD_HEAD_HAS_PRIORITY = 0;
/** u32. Of the hash of the filter; random, and written once. */
export const OVERLOAD_HEAD_KEY = 4;
/** u32. Configured queries per second of a processor at XDP; 0 to measure it. */
export const OVERLOAD_HEAD_XDP_RATE = 8;
/** u32. Between two queries of a processor at XDP; 0 for no limit. */
export const OVERLOAD_HEAD_XDP_INTERVAL_NS = 12;
/** bytes[48]. Fills the cache line. */
export const OVERLOAD_HEAD_SPARE = 16;

/** SAMPLES_MAX QuerySamples follow. The newest replaces the oldest. */
export const SAMPLE_RING_SIZE = 64;
/** u32. Samples since the start; wraps. Stored after the sample. */
export const SAMPLE_RING_COUNT = 0;
/** u32. Time of the last sample, in steps of about 2 ms. */
export const SAMPLE_RING_TAKEN_AT = 4;
/** bytes[56]. Fills the cache line. */
export const SAMPLE_RING_SPARE = 8;

/** One query. Its network is the /24 or /48 of the sender. */
export const QUERY_SAMPLE_SIZE = 272;
/** u32. Bits 0..31 of the network. */
export const QUERY_SAMPLE_HIGH = 0;
/** u32. Bits 32..47 of the network in the upper half; the family, 4 or 6, in the lower. */
export const QUERY_SAMPLE_LOW = 4;
/** u32. 1 if it has got a whole answer with NOERROR. */
export const QUERY_SAMPLE_IS_NOERROR = 8;
/** u32. Those of its step, for which it stands. At XDP 1, or 0 if it was passed on. */
export const QUERY_SAMPLE_QUERIES = 12;
/** bytes[256]. The octets behind the header of the query, unchecked. */
export const QUERY_SAMPLE_NAME = 16;
