// SPDX-License-Identifier: Apache-2.0
//
// The BPF maps of the XDP program, shared between the program (native/xdp) and its loader
// (native/src/addon/xdp_program.cc): their numbers, their sizes, and the structs in those that only
// these two use. A "door" is a listen address on an interface, a "station" is a MAC address, and a
// "lane" is the working memory of one processor. To "pass" a query is to leave it to the server.
//
// The table, plans, control block, settings, rate limit buckets and overload memory are not copied.
// The server's buffers are mapped onto the pages of their maps (src/runtime/dataplane/mapped.ts),
// so the program sees each update at the same moment as every other reader.
#pragma once
#include <cstddef>
#include <cstdint>

#include "gen/counters.hh"
#include "gen/limits.hh"
#include "src/wrapping.hh"
#include "src/variant_key.hh"

namespace azimuth::xdp {

// The numbers by which the program's instructions refer to the maps.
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

// The size of each map is a power of two plus one page. So one `and` bounds an offset, and a read
// at the last offset is still inside. table_octets_max is the most that the verifier accepts
// (BPF_MAX_VAR_OFF).
constexpr uint32_t table_octets_max = 512u << 20;
constexpr uint32_t plans_octets_max = 256u << 20;
constexpr uint32_t cursors_octets = 2u << 20;
constexpr uint32_t tallies_octets = tallies_max * 8;
// The buckets of large answers follow.
constexpr uint32_t limits_octets = limit_sets * 2 * limit_ways * 4;
constexpr uint32_t overload_octets = 4u << 20;
constexpr uint32_t page_size = 4096;

constexpr uint32_t log2_words = 1025;
// Values that the loader writes and the program reads.
struct Constants {
  int32_t log2_steps[log2_words];  // From gen/log2.hh; the program has no static data.
  uint32_t answer_size_max;        // The UDP payload size that our OPT advertises.
  uint32_t unix_secs;              // The time for cookies, as the server last wrote it.
  uint32_t worker;                 // Our worker number, for an identity that includes it.
  uint32_t door_turn;              // Incremented after each change of a door or route.
  uint64_t lease_end_ns;  // After this, all queries are passed (L1 of addon/xdp_program.hh).
  // Lets tests stop the clock: its value is masked with `clock_mask`, and `clock_ns` is added.
  uint64_t clock_mask;
  uint64_t clock_ns;
};

// The capacity of the maps of doors and of routes.
constexpr uint32_t entries_max = 1u << 17;

// src/runtime/dataplane/xdp/entries.ts writes Door, DoorValue, RouteKey and Route.

// A listen address, as it appears in frames on one interface. It consists of whole words, because a
// processor stalls when it reads a word that was written in pieces. A door whose station is 0
// answers nothing: xdp/unusual.hh uses it to count the packets to our addresses that no other door
// matched.
struct Door {
  uint64_t address[2];    // As on the wire; the first 4 octets if IPv4.
  uint64_t station_port;  // The 6 octets of our MAC address, then the UDP port; in wire order.
  uint64_t link;          // Index of the interface | VLAN << 32 | family << 48.
};
static_assert(sizeof(Door) == 32);

struct DoorValue {
  uint32_t interface;  // Index in the list of interfaces, for counting outcomes.
  uint32_t table;      // Number of a routing table. Doors with the same routes share it.
};

struct RouteKey {
  uint32_t bits;        // Prefix length, over the two other fields together.
  uint32_t table;       // A routing table, as in DoorValue.
  uint64_t address[2];  // As in a Door.
};

// Where the response to a client is sent.
enum class RouteKind : uint8_t {
  // The query is left to the server.
  pass,
  gateway,       // To the sender of the frame if that is a next hop, else to the first one.
  known_sender,  // To the sender if that is a next hop, else the query is passed.
  // To the sender of the frame, whichever station that is.
  any_sender,
};

// A station (MAC address) is stored in the first six octets of a word.
struct Route {
  uint64_t hops[4];  // The next hops; repeated if there are fewer than four.
  // The source MAC address of the response.
  uint64_t own_station;
  uint32_t tag;         // The VLAN tag, as on the wire.
  uint16_t answer_max;  // The largest message on this route: the MTU, less IP and UDP.
  uint8_t tag_size;     // 0 or 4.
  RouteKind kind;
};
static_assert(sizeof(Route) == 48);

constexpr uint32_t counter_words = sizeof(Counters) / sizeof(double);
// A power of two, so that a mask can bound the index, which is known only at run time.
constexpr uint32_t counter_places = 256;
static_assert(counter_words <= counter_places);
// Queries are counted by type number. The program has no constant tables, so the reader of the
// counts groups the types, by `type_words`.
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
// The largest response. It fits the minimum MTU of IPv6, and so every frame.
constexpr uint32_t answer_size_max = 1232;
// The most labels of a name that the program handles.
constexpr uint32_t labels_known = 16;
// The most candidate endpoints that a lane keeps for one answer.
constexpr uint32_t choices_max = 64;
// The most NSEC records in one response; a power of two.
constexpr uint32_t proofs_max = 16;

// A name that a wildcard has answered.
struct Expansion {
  uint32_t zone;
  uint16_t pos;       // Offset of the name in the message.
  uint16_t encloser;  // Label where its closest encloser begins.
};

// The state while SVCB or HTTPS records are written (xdp/hints.hh). A "hint" is an ipv4hint or
// ipv6hint whose addresses are filled in from the record's target. An "absolute ref" is an offset
// from the start of the table of zones.
struct Hints {
  uint32_t left;    // Records that remain to be written.
  uint32_t from;    // Absolute ref of the next octet to read.
  uint32_t end;     // Absolute ref of the end of the current record.
  uint32_t record;  // Offset of the current record in the message.
  uint32_t looked;  // Hints handled so far. Those beyond hints_max are left out.
  uint32_t key;     // SvcParamKey of the current hint.
  uint32_t policy;  // The zone's number of the policy for the current hint.

  // The target of the current record.
  uint32_t is_known;  // 1 if it was looked up, so that the next three fields are set.
  uint32_t node;      // Its node; 0 if it was not found.
  uint32_t shard;     // The shard of that node.
  uint32_t name;      // Hash of its name.

  // All hints together.
  uint32_t ttl;       // The lowest TTL of the RRset and of the addresses.
  uint32_t scope;     // The longest ECS scope of the picks.
  uint32_t picks;     // The number of times that a policy picked endpoints.
  uint32_t all_down;  // 1 if a pick found all endpoints down.

  // An RRset that is signed in advance has steered hints for one target, with one endpoint.
  uint32_t steered_node;  // That target; 0 until it is found.
  uint32_t endpoint;      // That endpoint; 0 until it is picked.
  uint32_t asked;         // One bit for each address family that has had its pick.
  uint32_t given;         // One bit for each family whose pick included that endpoint.
};

// The lists of the table in force, as absolute refs (xdp/near.hh).
struct TableLists {
  uint32_t maps;
  uint32_t plan_rows;
  uint32_t steering;
  uint32_t policies;
  uint32_t endpoints;
};

// The header of a zone, with absolute refs.
struct ZoneFacts {
  uint32_t apex;
  uint32_t apex_size;
  uint32_t apex_labels;
  uint32_t flags;
  uint32_t tally;
  uint32_t shards;
  uint32_t shard_shift;  // A mixed hash, shifted right by this, is the number of its shard.
  uint32_t policies;
};

// A map and its lists for IPv4, as absolute refs.
struct MapLists {
  uint32_t number;  // 1 plus its index in the directory; 0 for none.
  uint32_t ref;
  uint32_t v4_buckets;
  uint32_t v4_keys;
  uint32_t v4_leaves;
};

// A client whose network is prefetched (xdp/locate.hh): the first 32 bits of its address, and the
// absolute refs of what the lookup of its family reads.
struct FetchedClient {
  uint32_t high;
  uint32_t counts;
  uint32_t keys;
  uint32_t key_size;
  uint32_t leaves;
};

// The counters and working state of one processor. The steps of the program pass all values through
// it, not through registers. So the verifier sees its paths merge again, and checks each step once.
struct Lane {
  uint64_t counters[counter_places];  // In the order of Counters, except for outcomes.
  uint64_t outcomes[interfaces_max * outcomes_max];
  uint64_t zones[zone_tallies_max];  // Answers by Zone.tally.
  uint64_t types[type_places];       // Queries by RR type.
  uint32_t interface;                // Index of the current packet's interface.
  uint32_t door_turn;                // Constants::door_turn at the time `door` was cached.
  uint64_t door[4];                  // The last Door, cached because most packets use the same.
  // The addresses of the current packet, in the byte order of the frame.
  uint64_t peer_station;  // The MAC address of the sender, and then that of the next hop.
  uint64_t own_station;   // The source MAC address of the response.
  uint64_t addresses[4];  // Source and destination IP address. For IPv4 both are in word 0.
  RouteKey client;        // The key of the route back to the sender.
  uint32_t tag;           // VLAN tag of the response.
  uint32_t tag_size;      // 0 or 4.
  uint32_t ports;         // The source port in the low half, the destination in the high.
  uint32_t chance;        // Random state, advanced for each packet.
  uint32_t random;        // The packet's random number, mixed from `chance`.
  // The root directory of the table, and the epoch of the control block, for this packet.
  uint32_t root;
  uint32_t epoch;

  // Overload (xdp/triage.hh).
  uint64_t budget_ns;   // The budget of this processor is spent until then.
  uint32_t taken;       // Queries that were answered or passed; wraps.
  uint16_t unsampled;   // Queries until the next check whether a sample is due.
  uint16_t sample_gap;  // The value that `unsampled` last started from.

  // What is remembered of the table from one packet to the next (xdp/near.hh).
  TableLists lists;
  ZoneFacts facts;       // Of the zone that was entered last.
  MapLists map;          // The map that was used last.
  uint32_t near_zone;    // The zone of `facts` if it has the last name, else 0.
  uint32_t near_hash;    // Hash of the apex.
  uint32_t near_depths;  // Bit n is set if n exceeds its labels, and some apex has n labels.
  uint32_t is_near;      // 1 if the current name is in that zone.

  // The question. Name, labels and hashes describe the current name, which changes when aliases are
  // followed or additional addresses are looked up.
  uint32_t size;  // Octets of the message.
  uint32_t end;   // Offset after the question.
  uint32_t type;
  uint32_t name_size;
  uint32_t label_count;
  // 1 if the query has an OPT record, else 0.
  uint32_t edns;
  uint32_t payload_size;  // The UDP size that the client accepts.
  uint32_t wants_nsid;
  uint32_t dnssec_ok;   // 0x8000 if DO is set, else 0.
  uint32_t ecs_family;  // 0 without a client subnet, else 1 or 2.
  uint32_t ecs_source;  // The prefix length of the client subnet.
  uint32_t family;      // The sender's family: 4 or 6.
  // The client subnet and the sender's address, as numbers: the first 64 bits, then the last 64.
  // An IPv4 address is in the top half of `high`.
  uint64_t ecs_high;
  uint64_t ecs_low;
  uint64_t asker_high;
  uint64_t asker_low;

  // The cookie of the query, later replaced by that of the response.
  uint32_t cookie_size;     // 0 without, 8 or 24.
  uint32_t is_proved;       // 1 if the cookie proves the sender's address.
  uint32_t cookie_counter;  // Offset of the counter for this kind of cookie.
  uint64_t cookie[3];
  // The input and the result of the SipHash for a server cookie.
  uint64_t hashed[5];
  uint64_t sip;

  // The result of the lookup.
  uint32_t zone;
  uint32_t zone_tally;   // Zone.tally of the question's zone.
  uint32_t apex_label;   // Label where the apex begins.
  uint32_t shard;        // Shard that was searched last, or is to be searched.
  uint32_t mixed;        // Mixed hash of the current name.
  uint32_t node;         // Absolute ref of the node that answers.
  uint32_t home;         // Its shard.
  uint32_t encloser;     // Label where the closest encloser begins; 0 if the name exists.
  uint32_t is_made;      // 1 if the current name is answered from a wildcard.
  uint32_t found;        // Absolute ref of the RRsetRef that answers.
  uint32_t found_flags;  // Its flags.
  uint32_t found_data;   // Its data.
  uint32_t is_alias;     // 1 if that is a CNAME instead of the queried type.
  uint32_t task;         // What to write next: a task_ constant of xdp/respond.hh.
  uint32_t result;       // Offset in Counters of the lookup's result, such as `hit`; 0 for none.
  uint32_t rcode;

  // Aliases.
  uint32_t depth;       // Names of the chain before the current one.
  uint32_t next;        // Offset of the next name in the message; 0 at the end of the chain.
  uint32_t aliases;     // Aliases that were followed.
  uint32_t made;        // Names of the chain that were answered from a wildcard.
  uint32_t load_from;   // Read position while a name is loaded.
  uint32_t load_to;     // Write position while a name is loaded.
  uint32_t targets_at;  // Offset of the RRset whose targets get addresses; 0 for none.
  uint32_t seen_count;
  uint32_t seen[additional_names_max];  // Nodes whose addresses were added.

  // Signed zones (xdp/denial.hh, xdp/variants.hh).
  uint32_t is_secure;  // Not 0 if the zone is signed and the query has the DO bit.
  uint32_t proof_count;
  uint32_t proofs[proofs_max];  // The NSEC RRsets in the response.
  uint32_t wildcard_count;
  Expansion wildcards[proofs_max];
  // If a policy has nothing for this client: the NSEC of `node` without the queried type, which
  // replaces the usual one. Else 0.
  uint32_t nodata;
  VariantHash variant;  // Hash of the steered records that were written.
  uint32_t key_size;    // Size of the key that is searched in the denial segments.
  uint32_t owner_hash;  // Hash of the labels read from an entry's key.

  // Steering.
  // Only for prefetching: the size of the shard that was used last, and the client in `map`.
  uint32_t last_slot_mask;
  FetchedClient fetched;
  // The address that is located and hashed: the client subnet, or else the sender.
  uint32_t client_family;  // 4 or 6.
  uint32_t client_high;    // Its first 32 bits.
  uint32_t client_low;     // Its next 32 bits; 0 for IPv4.
  uint32_t scope_base;     // For IPv4 embedded in IPv6, the bits before it; else 0.
  uint32_t steered;        // 1 if a policy has steered the answer.
  uint32_t all_down;       // 1 if all endpoints of the plan are down.
  uint32_t has_cap;  // 1 if the policy has nothing for this client. It caps the TTL of the NODATA.
  // The scope prefix length of the response's client subnet.
  uint32_t scope;
  uint32_t policy;  // Absolute ref.
  uint32_t policy_flags;
  uint32_t policy_seed;
  uint32_t sticky_bits;  // The client is cut to this prefix length before it is hashed.
  // The policy for which the client was located, or 0, and the scope that this gave.
  uint32_t located;
  uint32_t located_scope;
  uint32_t region;
  uint32_t is_tailored;  // 1 if the client's subnet has decided the region.
  uint32_t row;          // The plan row of the policy for `region`.
  uint32_t branch;       // Number of the policy or branch that `row` belongs to.
  uint32_t ttl;          // The row's TTL, in wire order.
  uint32_t settings;     // Its settings.
  uint32_t state;        // Its state, with the stage.
  uint32_t row_tally;    // Its counters.
  uint32_t stepped;      // Steps that a round-robin cursor took for this answer.
  uint32_t stepped_row;  // The row of that cursor.
  uint32_t step;         // The cursor's value after the last of those steps.
  uint32_t group_count;
  uint32_t groups[plan_entries_max];  // The row's entries for the groups that serve `kind`.
  // The family that is picked: 0 for A, 1 for AAAA, 2 for CNAME.
  uint32_t kind;
  uint32_t tally;      // Index into the tallies, plus 1; 0 for none.
  uint32_t tally_end;  // The greatest `tally` so far. The loader reads no further.
  // The number of candidate endpoints.
  uint32_t choices;
  // 1 if the client's hash has decided in a way that `choices` does not show, such as by a draw.
  // The ECS scope must then cover the hashed bits. The other kernels use choices_many for this.
  uint32_t is_keyed;
  uint32_t withheld;  // A bit for each `kind` that other clients may get while this one is denied.
  uint32_t picked_count;
  // The picked endpoints, as absolute refs, and their group members.
  uint32_t picked[16];
  uint32_t picked_members[16];
  uint32_t last_member;  // The member picked last, as a word index into plan memory.
  // For the picker `name` (xdp/affinity.hh): the few members that a name is assigned to, followed
  // by a substitute for each that is down or has a reduced weight. 0 for none.
  uint32_t homes[2 * answers_max];
  // The candidates, their weights, and their rendezvous costs. The limit is checked only after each
  // group, so there is room for one group more.
  uint32_t member[2 * choices_max];
  uint32_t weight[2 * choices_max];
  uint64_t cost[choices_max];

  Hints hints;

  // Delegations (xdp/referral.hh).
  uint32_t server_at;    // Position in a server's name, while it is compared with the question.
  uint32_t question_at;  // Position in the question's name during that comparison.

  // Rate limits (xdp/limit.hh). A client has a bucket for each of several prefix lengths.
  WrappedMicros now_micros;
  uint32_t limit_seed;       // Hash of the class and name, from which the buckets are found.
  uint32_t limit_places[8];  // The word index of each bucket's time.
  uint32_t limit_times[8];   // Its new time, which is stored if no bucket is over its limit.
  uint32_t asked;            // Hash of the queried name.
  uint32_t about_kind;       // The class of the response: positive, wildcard or referral.
  uint32_t about_name;  // Hash of the name that is charged: the owner, closest encloser or cut.
  uint32_t about_apex;  // Hash of the zone's apex, which is charged for a denial.

  // The answer.
  uint32_t at;         // Offset in the message at which writing continues.
  uint32_t room;       // Octets that the interface can carry.
  uint32_t limit;      // Octets that the response may have, including OPT.
  uint32_t is_cut;     // 1 if `room` lowered the limit. What does not fit is then passed.
  uint32_t reserve;    // Octets of OPT.
  uint32_t nsid_size;  // Octets of the server's identity; 0 if it is not sent.
  uint32_t nsid_at;    // Write position in that identity.
  uint32_t flags;      // The header's third octet: AA and TC.
  uint32_t copied;     // RRs of the RRset that was copied last, with its signatures.
  uint32_t answers;
  uint32_t authorities;
  uint32_t additionals;

  // For each label of the current name, the hash of the name from that label on.
  uint32_t hash[32];
  uint16_t label_pos[32];            // Offset of each label in the message.
  uint8_t label_at[32];              // Offset of each label in `name`.
  alignas(8) uint8_t name[256 + 8];  // The current name, in lower case.
  alignas(8) uint8_t key[256 + 8];   // The search key for an NSEC.
  // The DNS message begins at octet 4. The end is room for fields behind a masked offset.
  alignas(8) uint8_t message[4 + 2048 + 44];
};
static_assert(sizeof(Lane) % 8 == 0);

}  // namespace azimuth::xdp
