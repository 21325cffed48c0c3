// SPDX-License-Identifier: Apache-2.0
/**
 * The binary layout of the shared memory for handling overload. The answering threads write samples
 * of their queries into it. The control thread reads them, and writes the networks of the regular
 * resolvers, which get priority in an overload.
 *
 *   OverloadHead | REGULAR_FILTER_WORDS words | WORKERS_MAX × (SampleRing, SAMPLES_MAX × QuerySample)
 *
 * The words are a Bloom filter in which all bits of a network are in one word. So each word is valid by
 * itself, and the list changes while it is read. Zeroed memory is valid: no query has priority.
 */
import { NAME_SIZE_MAX } from "./limits.ts";
import { bytes, struct, u32 } from "./schema.ts";

export const overloadHead = struct({
  name: "OverloadHead",
  doc: "The filter of regular networks follows, then a SampleRing for each reader.",
  fields: [
    u32("hasPriority", "Not zero: regular networks and valid cookies are answered first."),
    u32("key", "Of the hash of the filter; random, and written once."),
    u32("xdpRate", "Configured queries per second of a processor at XDP; 0 to measure it."),
    u32("xdpIntervalNs", "Between two queries of a processor at XDP; 0 for no limit."),
    bytes("spare", 48, "Fills the cache line."),
  ],
});

export const sampleRing = struct({
  name: "SampleRing",
  doc: "SAMPLES_MAX QuerySamples follow. The newest replaces the oldest.",
  fields: [
    u32("count", "Samples since the start; wraps. Stored after the sample."),
    u32("takenAt", "Time of the last sample, in steps of about 2 ms."),
    bytes("spare", 56, "Fills the cache line."),
  ],
});

export const querySample = struct({
  name: "QuerySample",
  doc: "One query. Its network is the /24 or /48 of the sender.",
  fields: [
    u32("high", "Bits 0..31 of the network."),
    u32("low", "Bits 32..47 of the network in the upper half; the family, 4 or 6, in the lower."),
    u32("isNoerror", "1 if it has got a whole answer with NOERROR."),
    u32("queries", "Those of its step, for which it stands. At XDP 1, or 0 if it was passed on."),
    bytes("name", NAME_SIZE_MAX + 1, "The octets behind the header of the query, unchecked."),
  ],
});

export const overloadStructs = [overloadHead, sampleRing, querySample] as const;
