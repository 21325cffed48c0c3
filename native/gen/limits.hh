// SPDX-License-Identifier: Apache-2.0
// Generated from src/base/layout by scripts/gen.ts. Not edited.
#pragma once
#include <cstdint>

namespace azimuth {

// Octets of a label (RFC 1035 §2.3.4).
constexpr uint32_t label_size_max = 63u;
// Octets of a name on the wire, root label included (RFC 1035 §2.3.4).
constexpr uint32_t name_size_max = 255u;
// Labels of a name without the root: 255 octets hold no more.
constexpr uint32_t labels_max = 127u;
// Octets of a message header (RFC 1035 §4.1.1).
constexpr uint32_t header_size = 12u;
// Largest UDP answer without EDNS (RFC 1035 §2.3.4).
constexpr uint32_t udp_plain_size_max = 512u;
// Room of a UDP slot: the largest value that node.udpPayloadSizeMax may take.
constexpr uint32_t udp_size_max = 4096u;
// Largest message on a stream: the length prefix has two octets (RFC 1035 §4.2.2).
constexpr uint32_t tcp_size_max = 65535u;
// Largest RRset in wire form, that of the root name: what a TCP message holds beside header, question and an OPT with client subnet, cookie, keepalive and the head of the padding. See rrsetSizeMax.
constexpr uint32_t rrset_size_max = 65445u;
// Where the apex stands, as a pointer of an RRset says it (T4).
constexpr uint32_t place_apex = 0u;
// Where the owner stands, as a pointer of an RRset says it (T4).
constexpr uint32_t place_owner = 1u;
// Farthest octet of an RRset that a pointer of it names: pointers have 14 bits, and much may stand before it in the answer.
constexpr uint32_t place_max = 4095u;
// Octets of an answer from which no further alias is followed, so that pointers reach what comes behind.
constexpr uint32_t alias_size_max = 8192u;
// Octets of OPT with all that is kept room for: client subnet, cookie, NSID, keepalive, both zone versions, expire, head of the padding.
constexpr uint32_t opt_size_max = 237u;
// Oldest server cookie that is taken (RFC 9018 §4.3).
constexpr uint32_t cookie_age_max_secs = 3600u;
// How far a server cookie may come from the future, since clocks differ (RFC 9018 §4.3).
constexpr uint32_t cookie_ahead_max_secs = 300u;
// Age from which a taken server cookie is given anew (RFC 9018 §4.3).
constexpr uint32_t cookie_renew_secs = 1800u;
// Padded answers are a multiple of that many octets (RFC 8467 §4.1).
constexpr uint32_t padding_block_size = 468u;
// CNAMEs and DNAMEs followed inside our zones for one answer.
constexpr uint32_t alias_depth_max = 16u;
// Targets whose addresses are looked up for the additional section of one answer.
constexpr uint32_t additional_names_max = 32u;
// Hints of one answer that are filled in: each costs a lookup and a pick. The check of zones refuses more in one RRset.
constexpr uint32_t hints_max = 32u;
// Longest probe sequence in a hash of the table. The builder doubles the slots until it holds.
constexpr uint32_t probe_max = 24u;
// Mean owners per shard at most: an edit copies about 20 KiB.
constexpr uint32_t shard_owners_max = 256u;
// Mean entries of a denial segment, a power of two: which keys begin one follows from their hash.
constexpr uint32_t denial_entries_mean = 256u;
// Octets of a key in a denial segment: those of the longest owner, each escaped.
constexpr uint32_t denial_key_size_max = 508u;
// Steps of a search among hashes that guess before the others halve: two or three find one.
constexpr uint32_t denial_guesses_max = 6u;
// Steps of a search among denial segments or their entries: all guesses, and halvings enough for 2^32.
constexpr uint32_t denial_search_steps_max = 38u;
// NSEC and NSEC3 RRsets of one answer: three for each of ALIAS_DEPTH_MAX names, and some.
constexpr uint32_t denial_proofs_max = 64u;
// Additional iterations of NSEC3 that a zone may ask for: validators give up beyond (RFC 9276 §3.2).
constexpr uint32_t nsec3_iterations_max = 50u;
// Octets of an NSEC3 salt (RFC 5155 §3.2).
constexpr uint32_t nsec3_salt_size_max = 255u;
// Octets of the hash in the owner of an NSEC3: SHA-1.
constexpr uint32_t nsec3_hash_size = 20u;
// Octets of an RRSIG's RDATA in front of the signer's name (RFC 4034 §3.1).
constexpr uint32_t rrsig_fields_size = 18u;
// Keys that sign each variant of a steered answer: a rollover needs two.
constexpr uint32_t variant_keys_max = 8u;
// Mean zones per index shard at most.
constexpr uint32_t index_zones_max = 256u;
// Endpoints of one answer: all of them fit a plain UDP answer to the longest name.
constexpr uint32_t answers_max = 8u;
// Records of one type that an endpoint has: those of several endpoints are compared one by one.
constexpr uint32_t endpoint_records_max = 16u;
// Octets of them in an answer: a message on a stream holds those of ANSWERS_MAX endpoints.
constexpr uint32_t endpoint_records_size_max = 7936u;
// Nearest POPs that may share the clients of a region.
constexpr uint32_t spread_max = 8u;
// Entries of a plan: one for each kind of answer, and those that share with them.
constexpr uint32_t plan_entries_max = 16u;
// Rows with shares that one answer passes through.
constexpr uint32_t shares_depth_max = 4u;
// Kinds of answers with an entry of their own: A, AAAA, others.
constexpr uint32_t plan_families = 3u;
// Members of a group that are compared one by one. Larger groups are drawn from.
constexpr uint32_t group_scan_max = 32u;
// Draws from a large group before all of its members are compared: with half of them dead, one client in 5,000 gets that far.
constexpr uint32_t group_draws_max = 64u;
// Slots of the largest group, as a power of two.
constexpr uint32_t group_slot_bits_max = 17u;
// Weight of an endpoint.
constexpr uint32_t weight_max = 65535u;
// Steps of a slow start: the first is 1/16 of the weight.
constexpr uint32_t ramp_steps = 16u;
// Part of an entry that stands for all of a group's weight.
constexpr uint32_t plan_part_all = 127u;
// Equal parts of the client networks, of which a trial takes one.
constexpr uint32_t trial_buckets = 127u;
// Such parts of a region that try another POP at a time.
constexpr uint32_t trials_max = 2u;
// Stands for more endpoints to choose from than any answer has.
constexpr uint32_t choices_many = 255u;
// Bit of a plan's settings at which the withheld families begin.
constexpr uint32_t plan_withheld_shift = 20u;
// Bits of a row's number in an entry of a plan.
constexpr uint32_t plan_row_bits = 22u;
// Rows of plan memory: the plans and groups of three configurations: the one in force, the next one, and one that is being saved.
constexpr uint32_t plan_rows_max = 4194304u;
// Policies times regions of one configuration.
constexpr uint32_t policy_regions_max = 20971520u;
// In the directory, from this value on a policy has an index of shared rows, at the word that the rest gives.
constexpr uint32_t plan_index_base = 536870912u;
// Regions of one map: a leaf names its region with 16 bits.
constexpr uint32_t regions_max = 65535u;
// Endpoints of one configuration.
constexpr uint32_t endpoints_max = 65535u;
// Steps of the binary search in one bucket of a map: enough for 2^28 networks.
constexpr uint32_t map_search_steps_max = 28u;
// Readers of the table in one process.
constexpr uint32_t workers_max = 64u;
// Words for answers by policy and POP, behind the counters of each reader: two configurations of 2,600 policies and 200 POPs.
constexpr uint32_t tallies_max = 1048576u;
// Bits of the tally of a plan that number its counter word. The others are its stride.
constexpr uint32_t tally_word_bits = 21u;
// Words for answers by zone, between the two: the first is that of all zones without one of their own. A power of two.
constexpr uint32_t zone_tallies_max = 1024u;
// Above the word of every epoch. Marks a reader that is asleep: it holds nothing back.
constexpr uint32_t epoch_max = 2147483647u;
// Octets of table memory: every Ref stays a small integer in both kernels.
constexpr uint32_t table_size_max = 2147483392u;
// Octets. Words with different writers stand at least this far apart.
constexpr uint32_t cache_line_size = 64u;
// Octets. Segments start at multiples of this.
constexpr uint32_t segment_align = 16u;
// Datagrams answered between two observations of the root.
constexpr uint32_t batch_max = 64u;
// Cookie secrets in use: that of today, the next and the one before (RFC 9018 §5).
constexpr uint32_t cookie_secrets_max = 3u;
// Octets of a cookie secret: a SipHash key.
constexpr uint32_t cookie_secret_size = 16u;
// Octets of NSID, server identity and version: any of them fits beside the longest question.
constexpr uint32_t identity_size_max = 128u;
// Longest source prefix of an IPv4 client subnet (RFC 7871 §6).
constexpr uint32_t ecs_v4_bits_max = 32u;
// Longest source prefix of an IPv6 client subnet (RFC 7871 §6).
constexpr uint32_t ecs_v6_bits_max = 128u;
// Octets of the ring of entries in the cache of forwarded zones. A power of two.
constexpr uint32_t forward_octets = 33554432u;
// Sets of the index of that cache: 2 MiB. A power of two.
constexpr uint32_t forward_sets = 32768u;
// Entries of such a set, which has the size of a cache line.
constexpr uint32_t forward_ways = 8u;
// Sets of buckets of the rate limiter: 2 MiB for all readers.
constexpr uint32_t limit_sets = 32768u;
// Buckets of a set. Tags and times of a set fill one cache line.
constexpr uint32_t limit_ways = 8u;
// Networks that one answer is accounted to.
constexpr uint32_t limit_levels_max = 5u;
// Longest time that a bucket may be ahead: a minute of the rate at once.
constexpr uint32_t limit_window_micros_max = 60000000u;
// Networks in a list of the settings.
constexpr uint32_t limit_allow_max = 32u;
// An answer is large if its IP packet has more than so many times the octets of the request's.
constexpr uint32_t large_answer_factor = 4u;
// Octets of the IPv4 and UDP headers of a datagram.
constexpr uint32_t udp_headers_size = 28u;
// Bits of the index of a bucket of large answers: 256 KiB.
constexpr uint32_t large_bucket_bits = 16u;
// A second's large answers may be sent at once.
constexpr uint32_t large_window_micros = 1000000u;
// Networks that may query a private zone: a full list of remotes, each with all its addresses.
constexpr uint32_t access_rows_max = 4096u;
// Words of the filter of regular resolvers.
constexpr uint32_t regular_filter_words = 65536u;
// Samples of queries that one reader keeps.
constexpr uint32_t samples_max = 128u;

}  // namespace azimuth
