// SPDX-License-Identifier: Apache-2.0
//
// What the program at XDP and its loader (native/src/addon/xdp_program.cc) both know: which maps there
// are, and what stands in those that nobody else reads.
//
// Table, plans, control block, settings, the limiter's buckets and overload memory are not copied: the
// pages of their maps lie under the memories of the server (src/runtime/dataplane/mapped.ts), so that the
// program sees what is published at the same moment as every other reader.
#pragma once
#include <cstddef>
#include <cstdint>

#include "gen/counters.hh"
#include "gen/limits.hh"
#include "src/wrapping.hh"
#include "src/variant_key.hh"

namespace azimuth::xdp {

// Numbers of the maps, as the instructions name them.
enum class MapNumber : uint32_t {
  table,
  plans,
  control,
  settings,
  limits,
  overload,
  constants,
  cursors,  // Steps of picker `wrr`, one per plan row, for all processors.
  tallies,  // Answers by policy and POP, for all processors.
  lanes,    // One Lane for each processor.
  doors,    // Door → DoorValue: where queries are answered.
  routes,   // RouteKey → Route, by the longest prefix: where answers go.
  count,
};

// Octets of the maps are a power of two and a page, so that one `and` bounds an offset, and what is
// read at the last one still lies inside. The largest table that a program may reach into: the
// verifier accepts no more (BPF_MAX_VAR_OFF).
constexpr uint32_t table_octets_max = 512u << 20;
constexpr uint32_t plans_octets = 32u << 20;
constexpr uint32_t cursors_octets = 2u << 20;
constexpr uint32_t tallies_octets = tallies_max * 8;
constexpr uint32_t limits_octets = limit_sets * 2 * limit_ways * 4;
constexpr uint32_t overload_octets = 4u << 20;
constexpr uint32_t page_size = 4096;

constexpr uint32_t log2_words = 1025;
struct Constants {
  int32_t log2_steps[log2_words];  // Those of gen/log2.hh: a program has no data of its own.
  uint32_t answer_size_max;        // What OPT says that we take.
  uint32_t unix_secs;              // The time, for cookies: as the server wrote it last.
  uint32_t worker;                 // Our number, for an identity that tells it.
  uint32_t door_turn;              // Another number after each change of the doors.
  uint64_t lease_end_ns;  // From then on every query is passed (L1 of addon/xdp_program.hh).
  // For tests, which let the other clock stand: it is cut by `clock_mask`, and `clock_ns` is added.
  uint64_t clock_mask;
  uint64_t clock_ns;
};

// src/runtime/dataplane/xdp/entries.ts writes the next four types.
constexpr uint32_t entries_max = 1u << 17;

// A listen address as frames on one interface have it. In whole words, because a processor waits where it
// reads a word that was written in pieces. Without a station the door only counts (xdp/unusual.hh).
struct Door {
  uint64_t address[2];    // As on the wire; the first 4 octets if IPv4.
  uint64_t station_port;  // As on the wire.
  uint64_t link;          // Index of the interface | VLAN << 32 | family << 48.
};
static_assert(sizeof(Door) == 32);

struct DoorValue {
  uint32_t interface;  // Its place in the list of interfaces, by which outcomes are counted.
  uint32_t table;      // Doors whose answers take the same routes share this number.
};

struct RouteKey {
  uint32_t bits;  // Of the two other fields together.
  uint32_t table;
  uint64_t address[2];  // As in a Door.
};

enum class RouteKind : uint8_t {
  pass,
  gateway,       // To the sender of the frame if that is a next hop, else to the first one.
  known_sender,  // To the sender if that is a next hop, else the query is passed.
  any_sender,
};

// A station is a hardware address, as the first six octets of a word.
struct Route {
  uint64_t hops[4];  // Fewer are repeated.
  uint64_t own_station;
  uint32_t tag;         // As on the wire.
  uint16_t answer_max;  // Octets that a message may have there: the MTU, less IP and UDP.
  uint8_t tag_size;     // 0 or 4.
  RouteKind kind;
};
static_assert(sizeof(Route) == 48);

constexpr uint32_t counter_words = sizeof(Counters) / sizeof(double);
// A power of two: which of them is counted is only known when it is.
constexpr uint32_t counter_places = 256;
static_assert(counter_words <= counter_places);
// The program has no constant tables, so it counts each type, and the reader applies type_words.
constexpr uint32_t type_places = 512;
static_assert(type_words_size <= type_places);

// Outcomes are counted by interface: answers, then what was passed, in the order of Counters. Both
// numbers are powers of two.
constexpr uint32_t interfaces_max = 16;
constexpr uint32_t outcomes_max = 16;
constexpr uint32_t first_outcome = offsetof(Counters, xdp_answers) / sizeof(double);
constexpr uint32_t outcome_count =
    offsetof(Counters, xdp_passed_route) / sizeof(double) - first_outcome + 1;
static_assert(outcome_count <= outcomes_max);

// Client cookie and server cookie of version 1.
constexpr uint32_t cookie_size = 24;
constexpr uint32_t question_size_max = udp_plain_size_max;
// Of an answer: what fits into the smallest MTU of IPv6, and so into every frame.
constexpr uint32_t answer_size_max = 1232;
constexpr uint32_t labels_known = 16;
constexpr uint32_t choices_max = 64;
// NSEC records of one answer; a power of two.
constexpr uint32_t proofs_max = 16;

// A name that a wildcard has answered.
struct Expansion {
  uint32_t zone;
  uint16_t pos;       // Where the name stands in the message.
  uint16_t encloser;  // Label where its closest encloser begins.
};

// SVCB or HTTPS records while their hints are filled in (xdp/hints.hh).
struct Hints {
  uint32_t left;      // Records that are not begun.
  uint32_t from;      // Absolute ref of what is read next,
  uint32_t end;       // and of the end of its record.
  uint32_t record;    // Where that record stands in the message.
  uint32_t looked;    // Hints so far.
  uint32_t key;       // Of the hint at hand,
  uint32_t policy;    // and the zone's number of the policy that gives it.
  uint32_t is_known;  // 1 if the target of the record was looked for:
  uint32_t node;      // what was found, or 0,
  uint32_t shard;
  uint32_t name;  // and the hash of its name.
  uint32_t ttl;   // Of all hints together, as the next three.
  uint32_t scope;
  uint32_t picks;
  uint32_t all_down;
  uint32_t steered_node;  // In a signed RRset: the one target with steered hints,
  uint32_t endpoint;      // its one endpoint,
  uint32_t asked;         // a bit for each family that was picked for,
  uint32_t given;         // and for each in which that endpoint answers.
};

// What one processor works with. Steps tell each other all here and not in registers: so paths of
// the program meet again, and each step is proved once.
struct Lane {
  uint64_t counters[counter_places];  // In the order of Counters, but for outcomes.
  uint64_t outcomes[interfaces_max * outcomes_max];
  uint64_t zones[zone_tallies_max];  // Answers by Zone.tally.
  uint64_t types[type_places];       // Queries by RR type.
  uint32_t interface;                // Place in that list, of the packet at hand.
  uint32_t door_turn;                // When the door was found that is known.
  uint64_t door[4];                  // A Door: most packets come by the same.
  // What carries the packet at hand, in words as they lie in the frame.
  uint64_t peer_station;
  uint64_t own_station;
  uint64_t addresses[4];
  RouteKey client;
  uint32_t tag;  // Of the answer.
  uint32_t tag_size;
  uint32_t ports;
  uint32_t chance;  // Drawn anew for each packet,
  uint32_t random;  // and mixed.
  uint32_t root;
  uint32_t epoch;

  // Overload (xdp/triage.hh).
  uint64_t budget_ns;   // The budget of this processor is spent until then.
  uint32_t taken;       // Queries that were answered or passed; wraps.
  uint16_t unsampled;   // Queries until it looks whether a sample is due,
  uint16_t sample_gap;  // and how many that were the last time.

  // The zone of the last name (xdp/near.hh).
  uint32_t near_root;
  uint32_t near_epoch;
  uint32_t near_zone;
  uint32_t near_apex;    // Absolute ref of its name,
  uint32_t near_size;    // the octets,
  uint32_t near_labels;  // and the labels of it.
  uint32_t near_hash;
  uint32_t near_depths;  // Apexes with more labels than that, as Directory has them.
  uint32_t is_near;      // 1 if the name at hand is in it.

  // The question. Name, labels and hashes are those of the name at hand: aliases and additional
  // addresses load others.
  uint32_t size;  // Octets of the message.
  uint32_t end;   // First octet behind the question.
  uint32_t type;
  uint32_t name_size;
  uint32_t label_count;
  uint32_t edns;
  uint32_t payload_size;
  uint32_t wants_nsid;
  uint32_t dnssec_ok;
  uint32_t ecs_family;  // 0 without a client subnet, else 1 or 2.
  uint32_t ecs_source;
  uint32_t family;    // Of the asker: 4 or 6.
  uint64_t ecs_high;  // Addresses are numbers here: bits 0..63, then 64..127.
  uint64_t ecs_low;
  uint64_t asker_high;
  uint64_t asker_low;

  // Its cookie, then that of the answer.
  uint32_t cookie_size;     // 0 without, 8 or 24.
  uint32_t is_proved;       // 1 if only its address can have got it.
  uint32_t cookie_counter;  // Offset of the counter of what it showed.
  uint64_t cookie[3];
  uint64_t hashed[5];
  uint64_t sip;

  // What the table says of it.
  uint32_t zone;
  uint32_t zone_tally;  // Of the zone of the question.
  uint32_t apex_label;  // Where the apex begins.
  uint32_t shard;       // Of the node found last.
  uint32_t node;        // What answers; absolute ref.
  uint32_t home;        // Its shard.
  uint32_t encloser;    // Label where the closest encloser begins; 0 if the name is there.
  uint32_t is_made;     // 1 if a wildcard answers.
  uint32_t found;       // Its RRsetRef; absolute ref.
  uint32_t is_alias;    // 1 if that is a CNAME in place of what was asked for.
  uint32_t task;        // What is to be written.
  uint32_t result;      // Offset of the counter of the outcome.
  uint32_t rcode;

  // Aliases.
  uint32_t depth;       // Names that were left behind.
  uint32_t next;        // Where the next name stands in the message; 0 at the end of the chain.
  uint32_t aliases;     // How many were followed,
  uint32_t made;        // and how many answers a wildcard made.
  uint32_t load_from;   // Where a name is read, and
  uint32_t load_to;     // how far it is written.
  uint32_t targets_at;  // Where the RRset stands whose targets get addresses; 0 for none.
  uint32_t seen_count;
  uint32_t seen[additional_names_max];  // Nodes whose addresses were added.

  // Signed zones (xdp/denial.hh, xdp/variants.hh).
  uint32_t is_secure;  // Not 0 if the zone is signed and the client wants to see it.
  uint32_t proof_count;
  uint32_t proofs[proofs_max];  // RRsets of NSEC that the answer has.
  uint32_t wildcard_count;
  Expansion wildcards[proofs_max];
  uint32_t nodata;      // RRset that stands for the NSEC of a steered `node`; 0 for none.
  VariantHash variant;  // Of the steered records that were written.
  uint32_t key_size;    // Of what is searched in the denial segments.
  uint32_t owner_hash;  // Of the labels that were read from the key of an entry.

  // Steering.
  uint32_t last_buckets;  // The IPv4 lists of the map that was used last, for fetching alone.
  uint32_t last_keys;
  uint32_t last_leaves;
  uint32_t last_slot_mask;  // The same of the shard.
  uint32_t client_family;
  uint32_t client_high;
  uint32_t client_low;
  uint32_t scope_base;
  uint32_t steered;
  uint32_t all_down;
  uint32_t has_cap;  // 1 if the policy caps the TTL of a negative answer.
  uint32_t scope;
  uint32_t policy;  // Absolute ref.
  uint32_t region;
  uint32_t is_tailored;  // 1 if the client's subnet has decided the region.
  uint32_t row;
  uint32_t branch;       // The number of the policy or branch whose row that is.
  uint32_t settings;     // Of the row, as it was read once,
  uint32_t ttl;          // and its TTL in wire order.
  uint32_t stepped;      // Steps that a cursor took for this answer,
  uint32_t stepped_row;  // its row,
  uint32_t step;         // and the last of them.
  uint32_t group_count;
  uint32_t groups[plan_entries_max];  // Entries that serve the family asked for.
  uint32_t kind;
  uint32_t endpoints;  // Absolute ref of the list.
  uint32_t tally;      // Word of the tallies and 1; 0 for none.
  uint32_t tally_end;  // The greatest of those that were counted: nobody has to look beyond it.
  uint32_t choices;
  uint32_t is_keyed;  // 1 where the other kernels have choices_many.
  uint32_t withheld;  // Families whose denial depends on the client.
  uint32_t picked_count;
  uint32_t picked[16];
  uint32_t picked_members[16];
  uint32_t last_member;  // Of the endpoint that was picked last, in words of plan memory.
  uint32_t homes[2 * answers_max];  // Members at the places of a name, then their substitutes.
  // With room for a group beyond the limit, which is checked after each group.
  uint32_t member[2 * choices_max];
  uint32_t weight[2 * choices_max];
  uint64_t cost[choices_max];

  Hints hints;

  // Delegations (xdp/referral.hh).
  uint32_t server_at;    // Where the name of a server
  uint32_t question_at;  // and that of the question are compared.

  // Rate limits.
  WrappedMicros now_micros;
  uint32_t limit_seed;
  uint32_t limit_places[8];
  uint32_t limit_times[8];
  uint32_t asked;       // Hash of the name that was asked for.
  uint32_t about_kind;  // What the answer is accounted to,
  uint32_t about_name;  // by the hashes of two names.
  uint32_t about_apex;

  // The answer.
  uint32_t at;
  uint32_t room;     // Octets that the interface can carry,
  uint32_t limit;    // and that the answer may have, OPT included.
  uint32_t is_cut;   // 1 if it may have more than we can send.
  uint32_t reserve;  // Octets of OPT.
  uint32_t nsid_size;
  uint32_t nsid_at;
  uint32_t flags;   // Of the third octet: AA and TC.
  uint32_t copied;  // RRs of the RRset that was copied last, with its signatures.
  uint32_t answers;
  uint32_t authorities;
  uint32_t additionals;

  uint32_t hash[32];
  uint16_t label_pos[32];  // Where labels stand in the message,
  uint8_t label_at[32];    // and in `name`.
  alignas(8) uint8_t name[256 + 8];
  alignas(8) uint8_t key[256 + 8];
  alignas(8) uint8_t message[4 + 2048 + 28];
};
static_assert(sizeof(Lane) % 8 == 0);

}  // namespace azimuth::xdp
