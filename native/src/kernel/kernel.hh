// SPDX-License-Identifier: Apache-2.0
//
// Declares the state and the functions of the C++ kernel, the code that answers queries. The
// reference is src/serving/answer/*.ts: each .cc file here mirrors the .ts file of its name, with
// the same checks in the same order.
//
//   answer_batch ──► parse ──► lookup ──► pick ──► respond ──► finish      read answer.cc first
//                                └── again for every alias ──┘
//
// The functions work on raw octets, because the table is read in place. It was verified once when
// it was opened (src/serving/table/open/open.ts), and so was the plan memory
// (src/serving/table/open/open-plans.ts). So bounds are checked here only for values that come from
// a packet, or from memory that another thread writes meanwhile. A slot is the buffer of one
// packet, and a slab an array of slots. A node is an owner name, with an RRsetRef for each of its
// RRsets, and a shard is a part of a zone's nodes. A function that writes records returns false if
// they do not fit.
//
// Invariants
//   K1  A kernel belongs to one thread. It writes its own counter block, its cursors and the slots.
//   K2  `root` changes only between batches, so a query sees one table.
//   K3  Nothing allocates, throws or locks; every loop has a named bound.
//   K4  Whatever a slot contains, only its own `room` octets are read and written.
//
// Twin: src/serving/answer/scratch.ts and src/serving/answer/kernel.ts.
#pragma once
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <type_traits>

#include "gen/counters.hh"
#include "gen/layout.hh"
#include "gen/limits.hh"
#include "src/codes.hh"
#include "src/large_answers.hh"

namespace azimuth {

// Octet offset in table memory; 0 for none.
using Ref = uint32_t;

// Where a segment's own fields begin.
constexpr uint32_t segment_size = sizeof(Segment);

// Table memory. Each field is aligned to its width (src/base/layout/schema.ts S1), and is in the
// machine's byte order.
struct Table {
  const uint8_t* octets = nullptr;

  template <typename T>
  const T& at(Ref ref) const noexcept {
    static_assert(std::is_trivially_copyable_v<T>);
    return *reinterpret_cast<const T*>(octets + ref);
  }
  // Element `index` of a list of words at `list`.
  uint32_t word(Ref list, uint32_t index) const noexcept { return at<uint32_t>(list + index * 4); }
  // The fields of the segment at `ref`.
  template <typename T>
  const T& segment(Ref ref) const noexcept {
    return at<T>(ref + segment_size);
  }
};

// Plan memory, which holds the current steering decisions: a row for each policy and region, and
// the groups of endpoints that these name. Other threads write it word by word, so each word is
// loaded atomically, and only once.
class Plans {
 public:
  Plans() noexcept = default;
  explicit Plans(std::span<int32_t> words) noexcept : words_(words) {}
  uint32_t rows() const noexcept { return static_cast<uint32_t>(words_.size() / row_words); }
  uint32_t word(size_t at) const noexcept {
    return static_cast<uint32_t>(std::atomic_ref(words_[at]).load(std::memory_order_relaxed));
  }
  size_t size() const noexcept { return words_.size(); }
  static constexpr uint32_t row_words = (sizeof(Plan) + plan_entries_max * sizeof(PlanEntry)) / 4;

 private:
  std::span<int32_t> words_;
};

// A parsed name: its lower-case octets, the offset of each label, and the hash of every suffix.
struct NameScratch {
  uint32_t size;         // Octets in use, root label included.
  uint32_t label_count;  // Labels, root not counted.
  std::array<uint8_t, name_size_max + 1> octets;
  std::array<uint8_t, labels_max + 1> label_at;    // Offset in `octets`; [label_count] is the root.
  std::array<uint16_t, labels_max + 1> label_pos;  // Offset in the message.
  std::array<uint32_t, labels_max + 1> hash;       // Hash of the suffix from that label.
};

// The parsed request. Offsets count from the start of the message.
struct Question {
  uint32_t type;
  uint32_t class_;
  uint32_t end;  // Offset after the question, or 12 if there is none that the answer can repeat.
  // These five are adjacent, because each request resets them to 0.
  uint32_t edns;
  uint32_t dnssec_ok;    // 0x8000 if DO is set.
  uint32_t ecs_family;   // 0 without a client subnet option, else 1 or 2.
  uint32_t options;      // The options of the request: has_nsid and the like.
  uint32_t cookie_size;  // Octets of the cookie option: 0 without, 8, or 16 to 40.
  // The EDNS version, the client's UDP payload size, and the prefix length of its subnet.
  uint32_t version;
  uint32_t payload_size;
  uint32_t ecs_source;
  std::array<uint8_t, 16> ecs_address;
  std::array<uint8_t, 40> cookie;
};

// Bits of Question.options. The bad_ bits mark forms that are invalid only with some transports or
// settings (judge.cc).
constexpr uint32_t has_nsid = 1;
constexpr uint32_t has_cookie = 2;
constexpr uint32_t bad_cookie = 4;
constexpr uint32_t has_keepalive = 8;
constexpr uint32_t bad_keepalive = 16;
constexpr uint32_t has_padding = 32;
constexpr uint32_t has_zoneversion = 64;
constexpr uint32_t has_expire = 128;

constexpr uint32_t option_nsid = 3;
constexpr uint32_t option_ecs = 8;
constexpr uint32_t option_expire = 9;
constexpr uint32_t option_cookie = 10;
constexpr uint32_t option_keepalive = 11;
constexpr uint32_t option_padding = 12;
constexpr uint32_t option_error = 15;
constexpr uint32_t option_report = 18;
constexpr uint32_t option_zoneversion = 19;

// Info codes (RFC 8914 §4).
enum class ExtendedError : uint32_t {
  none = 0,
  stale_answer = 3,
  rrsigs_missing = 10,
  not_ready = 14,
  prohibited = 18,
  stale_nxdomain = 19,
  not_authoritative = 20,
  not_supported = 21,
  invalid_data = 24,
};

constexpr uint32_t client_cookie_size = 8;
// Client cookie and server cookie of version 1.
constexpr uint32_t cookie_size = 24;

// The content of the answer's OPT record, except the client subnet.
struct Opt {
  bool cookie;
  bool below_agent;  // The name is at or below the agent domain.
  bool stream;       // TCP or TLS, where the keepalive option applies.
  bool encrypted;    // TLS or HTTPS, where padding hides the size.
  ExtendedError error;
  Ref zone;  // The zone that encloses the queried name; 0 if none of ours does.
  uint32_t zone_labels;
  std::array<uint8_t, cookie_size> cookie_out;
};

// The result of `lookup`. Refs are absolute.
struct Found {
  Ref zone;
  uint32_t apex_size;
  uint32_t apex_labels;
  Ref node;              // The node that answers, or the closest encloser.
  Ref shard;             // Of the node found last: base of the refs of its RRsets (table.ts T1).
  uint32_t label;        // Where `node`'s name begins.
  uint32_t synthesized;  // 1 if `node` is a wildcard that the answer is synthesized from.
  Ref rrset;             // RRsetRef of the answer; 0 without.
  Ref guess;             // A node of `shard` that the next lookup tries before it searches; or 0.
};

// Scratch memory for a DNSSEC proof of non-existence (denial.ts). `wildcards` and `count` are the
// numbers of entries in use of `wildcard` and `written`.
struct Proof {
  // An expansion of a wildcard in the answer.
  struct Wildcard {
    uint32_t pos;    // Of the name, in the message.
    uint32_t label;  // Where its closest encloser begins.
    Ref zone;
  };
  bool hashed;  // The zone proves with NSEC3.
  bool exact;   // The key that was searched is that of the entry.
  Found found;  // The zone of the proof, and the shard of the node found last; no more is used.
  Ref segment;  // The search result: a segment, and the index of an entry in it.
  uint32_t entry;
  uint32_t closest;  // Label of the closest encloser that has an NSEC3.
  uint32_t wildcards;
  uint32_t count;
  Ref nodata;           // The NODATA record of a steered name (denial.ts DE4), or 0.
  uint32_t nodata_ttl;  // If `nodata` is set: the largest TTL of any proof, in seconds.
  std::array<Wildcard, alias_depth_max> wildcard;
  std::array<Ref, denial_proofs_max> written;  // RRsets already in the answer.
  std::array<uint8_t, denial_key_size_max> key;
  std::array<uint8_t, nsec3_hash_size> hash;
  std::array<uint8_t, 2 + name_size_max + nsec3_salt_size_max> input;
  std::array<uint8_t, label_size_max + 1> label;
  NameScratch owner;
};

// The result of `pick` (pick.cc), which chooses the endpoints of a steered answer. `leaf` is the
// client's entry in the map, and `row` the plan row for its region. `count` is the number of
// endpoints picked. `scope` is the ECS scope. `all_down` is 1 if no endpoint works, so that the
// policy's rule for that case gave the answer. A branch is a policy to which another one gives a
// share of its clients.
struct Picked {
  uint32_t policy;
  uint32_t region;
  uint32_t leaf;
  uint32_t row;
  uint32_t branch;   // The policy or branch that owns the row.
  size_t plan_at;    // Offset of the plan row, in words.
  uint32_t kind;     // The queried data: 0 IPv4, 1 IPv6, 2 any other type.
  uint32_t groups;   // The number of groups in Kernel::groups.
  uint32_t choices;  // Endpoints to choose from, or choices_many.
  uint32_t scope;
  bool is_withheld;  // A denial would depend on the client.
  uint32_t ttl;      // In wire order.
  uint32_t count;
  // The picked endpoints in the order of the answer, with one spare element for comparing the next
  // one.
  std::array<Ref, answers_max + 1> endpoints;
  uint32_t member;  // The member taken last, as a word offset in plan memory.
  uint32_t all_down;
};

// Scratch memory for filling in the address hints of SVCB and HTTPS records (hints.ts).
struct Hints {
  bool active;         // Hints are being filled in.
  Ref home;            // The shard of the RRset.
  bool known;          // The current record's target has been looked up.
  Ref node;            // Its node; 0 if the zone has none.
  Ref shard;           // The shard of that node.
  uint32_t looked;     // The number of hints looked up.
  uint32_t picks;      // The number of picks made.
  uint32_t row_count;  // Plan rows whose `wrr` cursor has advanced.
  std::array<uint32_t, hints_max> rows;
  uint32_t name;   // Hash of the target's name.
  bool all_down;   // An all-down rule was applied.
  uint32_t scope;  // ECS scope of all picks.
  uint32_t ttl;    // Of the RRset.
  // 1 plus the policy for which the client was located, or 0, and what that gave.
  uint32_t located;
  uint32_t located_scope;
  bool is_tailored;
  // An RRset that is signed in advance gets hints for one endpoint only.
  Ref steered_node;  // The first steered target; 0 until it is known.
  Ref endpoint;      // Its one endpoint, likewise.
  uint32_t asked;    // A bit for each family that a pick was made for.
  uint32_t given;    // A bit for each family whose pick included `endpoint`.
};

// The client's address as it is looked up in a map (locate.ts).
struct Client {
  uint32_t family;      // 4 or 6, after embedded IPv4 was taken out.
  uint32_t high;        // IPv4 address, or bits 0..31 of IPv6.
  uint32_t low;         // Bits 32..63 of IPv6.
  uint32_t scope_base;  // Added to a leaf's prefix length.
};

// The answer while it is written, in place of the request.
struct Writer {
  uint8_t* message;
  uint32_t at;       // Write position.
  uint32_t limit;    // Octets that the answer may have, OPT included.
  uint32_t reserve;  // Octets to keep free for OPT.
  uint32_t answers;
  uint32_t authorities;
  uint32_t additionals;
  uint32_t truncated;
  uint32_t rcode;
  uint32_t aa;
};

// One of up to lanes_max requests that are answered together. All are parsed before any is
// answered, so that the memory that their answers need can be prefetched.
struct Lane {
  PacketSlot* slot;
  uint8_t* message;
  Verdict verdict;
  Ref zone;   // The zone of the question; set if the verdict is Ok.
  Ref shard;  // The shard that would hold the name, or its ancestor.
  // The node that `hash` leads to, or 0. Its owner is not compared yet.
  Ref target;
  uint32_t hash;  // Of the name, or of the ancestor that is fetched in its place.
  uint32_t mixed;
  // Only for prefetching: the first 32 bits of the client's address, and its place in a map's index.
  uint32_t client;
  bool is_v6;
  Ref counts;
  Question question;
  NameScratch name;
};

// Requests whose memory is fetched at once: enough to hide a miss behind the others' work, few
// enough that their names stay in the first-level cache.
constexpr uint32_t lanes_max = 8;

// What a batch remembers of its table, so that a request need not read directory and index. Refs are
// absolute.
struct Remembered {
  Ref maps;
  Ref plan_rows;
  Ref steering;
  Ref policies;
  Ref endpoints;
  uint32_t endpoint_count;
  Ref zone;  // That of the last question, which most others share; or 0.
  uint32_t apex_hash;
};

// Memories of one kernel; their owner outlives it.
struct KernelMemory {
  std::span<const uint8_t> table;
  std::span<int32_t> plans;
  std::span<double> counters;         // The words of a Counters.
  std::span<uint32_t> cursors;        // Steps of picker `wrr`, one per plan row.
  std::span<int32_t> settings;        // The words of a Settings, which the control thread writes.
  std::span<int32_t> limits;          // Buckets of the rate limiter, shared by all readers.
  std::span<uint8_t> forwarded = {};  // The cache of forwarded zones (cached.hh); may be empty.
};

// The points of a request at which `Kernel::mark` is called, so that a sampled request can be
// timed. Twins: STAGE_FOUND and STAGE_PICKED of src/serving/answer/scratch.ts.
enum class Stage : uint32_t { found, picked };

struct Kernel {
  Kernel(const KernelMemory& memory, uint32_t udp_answer_max, uint32_t worker_number) noexcept;
  Kernel(const Kernel&) = delete;
  Kernel& operator=(const Kernel&) = delete;

  Table table;
  Plans plans;
  std::span<double> counters;
  std::span<uint32_t> cursors;
  std::span<int32_t> shared_settings;
  std::span<int32_t> limits;
  std::span<uint8_t> forwarded;
  Settings settings = {};    // The copy that is in force.
  uint32_t answer_size_max;  // Largest UDP answer, octets.
  uint32_t worker;           // Number of this worker, for the identity in answers.
  Ref root = 0;              // Of the Directory; 0 refuses everything.
  Remembered remembered = {};
  // Only for prefetching: 1 plus the number of the map that the last group of lanes used, or 0.
  uint32_t last_map = 0;

  // The current request.
  NameScratch* name = nullptr;
  Ref zone = 0;
  const Question* question = nullptr;
  PacketSlot* slot = nullptr;

  // A second name, such as the target of an NS or MX record.
  NameScratch target = {};
  Found found = {};
  Picked picked = {};
  Hints hints = {};
  Client client = {};
  Opt opt = {};
  Writer out = {};
  std::array<uint32_t, 4> limit_address = {};  // The client's, as words.
  uint8_t limit_family = 4;
  // For each level of a rate check: the word index of its bucket, and the bucket's next value.
  std::array<uint32_t, limit_levels_max> limit_places = {};
  std::array<uint32_t, limit_levels_max> limit_times = {};
  // Nodes and name hashes of the aliases followed so far, by depth.
  std::array<Ref, alias_depth_max> visited_nodes = {};
  std::array<uint32_t, alias_depth_max> visited_hashes = {};
  // Message offset of the DNAME at each depth. Unused for a CNAME.
  std::array<uint32_t, alias_depth_max> visited_at = {};
  // The subject of the answer for the rate limiter (throttle.cc): its class, and the hashes of its
  // name and its zone's apex.
  struct {
    uint32_t kind;
    uint32_t name;
    uint32_t apex;
  } about = {};
  // Nodes whose addresses are already in the additional section.
  std::array<Ref, additional_names_max> additional = {};
  std::array<uint32_t, plan_entries_max> groups = {};  // Entries that serve the family asked for.
  // Scratch memory of the pickers: the candidates, as word offsets in plan memory, with their costs
  // and weights.
  std::array<uint32_t, plan_entries_max* group_scan_max> members = {};
  std::array<uint64_t, plan_entries_max* group_scan_max> cost = {};
  std::array<uint32_t, plan_entries_max* group_scan_max> weight = {};
  std::array<Lane, lanes_max> lanes = {};
  Proof proof = {};

  // Called when the first lookup or pick of a request is done. Only for samples.
  void (*mark)(void* context, Stage stage) noexcept = nullptr;
  void* mark_context = nullptr;

  // Counts the event whose counter has this offset in Counters.
  void count(size_t offset, double by = 1) noexcept { counters[offset / sizeof(double)] += by; }
};

inline const Policy& policy_at(const Kernel& k, uint32_t index) noexcept {
  return k.table.at<Policy>(k.remembered.policies + index * uint32_t{sizeof(Policy)});
}

inline void mark_stage(Kernel& k, Stage stage) noexcept {
  if (k.mark != nullptr) [[unlikely]]
    k.mark(k.mark_context, stage);
}

// kernel.cc: answers `count` slots, the first at offset `first` of the slab. A slot with size_out 0
// sends nothing. A slot that exceeds the slab, or whose sizes are inconsistent, is not touched.
void answer_batch(Kernel& k, Ref root, std::span<uint8_t> slab, size_t first, size_t stride,
                  uint32_t count) noexcept;

// settings.cc: renews the copy if it is old. Between batches only.
void observe_settings(std::span<int32_t> shared, Settings& copy) noexcept;
inline void observe_settings(Kernel& k) noexcept {
  observe_settings(k.shared_settings, k.settings);
}

// limit.cc. The class_ constants are kinds of answers, not DNS classes. Each has its own buckets.
enum class Limit : uint32_t { pass, over };
constexpr size_t limit_memory_words = size_t{large_buckets_at} + large_buckets;
constexpr uint32_t class_positive = 1;
constexpr uint32_t class_wildcard = 2;
constexpr uint32_t class_denial = 3;
constexpr uint32_t class_referral = 4;
constexpr uint32_t class_error = 5;
// Whether the request in k.slot passes the buckets of its address and network.
Limit limit_request(Kernel& k) noexcept;
// Whether its answer may be sent. `kind` is a class_ constant, and `subject` the hash of a name.
Limit limit_answer(Kernel& k, uint32_t kind, uint32_t subject) noexcept;
// Whether its answer may be sent, which is large.
Limit limit_large(Kernel& k) noexcept;
// Whether a stream thread may begin work for a client, whose address is as in a slot.
Limit limit_time(Kernel& k, const uint8_t* client, uint8_t family, WrappedMs now_ms) noexcept;
// Charges the client for `micros` of work. Returns false if there is no limit, or the client is
// exempt.
bool charge_time(Kernel& k, const uint8_t* client, uint8_t family, WrappedMs now_ms,
                 uint32_t micros) noexcept;

// throttle.cc: true if the request is over a limit. RCODE or TC is then set, and no lookup follows.
bool throttle_request(Kernel& k) noexcept;
// False if the answer is to be dropped. It may also remove the records and change the verdict.
bool throttle_answer(Kernel& k, Verdict& verdict) noexcept;
// Of a finished answer that still lacks OPT.
inline bool is_large(const Writer& out, const PacketSlot& slot) noexcept {
  return out.at + out.reserve > small_answer_size_max(slot.size_in);
}
// Truncates a large answer over UDP if it is over the limit.
void throttle_large(Kernel& k) noexcept;

// answer.cc
void accept(Kernel& k, Lane& lane) noexcept;
void answer(Kernel& k, Lane& lane) noexcept;

// parse.cc
extern const std::array<uint8_t, 256> lower;
// Leaves the hashes of the name to `hash_name` or `find_question_zone`.
Verdict parse(std::span<const uint8_t> packet, NameScratch& name, Question& q) noexcept;
// Looks for OPT in a request whose opcode is not QUERY, so that the answer can have one too.
void parse_foreign(std::span<const uint8_t> packet, Question& q) noexcept;
// Returns the offset after a name that may be compressed, or 0 if it is malformed or runs past the
// end of the packet.
uint32_t skip_name(std::span<const uint8_t> packet, uint32_t from) noexcept;
void fold_case(std::span<const uint8_t> from, std::span<uint8_t> to) noexcept;
void hash_name(NameScratch& name) noexcept;
// Hashes only the suffixes down to that at `label`, whose hash is known.
void hash_below(NameScratch& name, uint32_t label, uint32_t hash) noexcept;

// options.cc
Verdict parse_options(std::span<const uint8_t> packet, uint32_t from, uint32_t end,
                      Question& q) noexcept;

// judge.cc
Verdict judge(const Kernel& k, const Question& q, Verdict verdict, Transport transport) noexcept;
// Prepares `k.opt` for the answer and returns the verdict. A missing or wrong cookie may change it
// to Badcookie, and a query by which a browser reveals its resolver to Slow.
Verdict begin_opt(Kernel& k, Verdict verdict) noexcept;

// cookie.cc: true if the server cookie of the request is ours.
bool check_cookie(Kernel& k) noexcept;
// The same without a kernel: nothing is counted, and no cookie is made.
bool is_valid_cookie(const Settings& settings, const Question& q, const PacketSlot& slot) noexcept;

// edns.cc
// Octets to keep free for OPT and the requested options; 0 without EDNS.
uint32_t reserve_opt(const Kernel& k) noexcept;
// Notes whether the queried name is at or below the agent domain of error reports (RFC 9567 §6.2).
void note_agent(Kernel& k) noexcept;
// Appends the options to the OPT record that write_opt has just written.
void append_options(Kernel& k) noexcept;

// identity.cc: the size of the server's identity (NSID) once its placeholders are replaced by
// numbers, and the function that writes it.
uint32_t identity_size(const Kernel& k, std::span<const uint8_t> identity) noexcept;
void put_identity(const Kernel& k, std::span<const uint8_t> identity, uint8_t* to,
                  uint32_t size) noexcept;

// denial_search.cc: fills `proof.segment`, `proof.entry` and `proof.exact`.
void search_denial(Kernel& k, std::span<const uint8_t> key) noexcept;
inline const DenialEntry& denial_entry(const Kernel& k, Ref denial, uint32_t i) noexcept {
  constexpr auto entries_at = segment_size + static_cast<uint32_t>(sizeof(Denial));
  return k.table.at<DenialEntry>(denial + entries_at +
                                 i * static_cast<uint32_t>(sizeof(DenialEntry)));
}

// chaos.cc: answers a question of class CH. Returns false if the name is unknown or switched off.
bool answer_chaos(Kernel& k) noexcept;

// lookup.cc. `alias` is a CNAME, `subtree_alias` a DNAME, `refused` a name outside our zones, and
// `expired` a zone without data. answer.cc relies on the order: those before `alias` end a chain.
enum class Lookup : uint32_t {
  hit,
  nodata,
  nxdomain,
  referral,
  alias,
  subtree_alias,
  refused,
  expired,
};

// throttle.cc
void note_subject(Kernel& k, Lookup result) noexcept;
// Whether requests or identical answers are limited. On most servers they are not.
inline bool is_limited(const Kernel& k) noexcept {
  return (k.settings.answer_mode | k.settings.request_mode) != 0;
}
// Whether the client in the slot may query `k.found.zone`, which is private.
bool may_query(const Kernel& k) noexcept;
// Whether `k.client`, a client subnet, is private, and its resolver neither private nor listed.
bool is_forged_subnet(const Kernel& k) noexcept;
bool is_from_loopback(const PacketSlot& slot) noexcept;
// Returns the zone that is authoritative for `type` of `name`, or 0.
Ref find_zone(const Table& table, Ref root, const NameScratch& name, uint32_t type) noexcept;
// The same for a question, whose name it hashes down to the apex.
Ref find_question_zone(Kernel& k, NameScratch& name, uint32_t type) noexcept;
// Looks `name` up in `zone`, which find_zone gave.
Lookup lookup(const Table& table, Ref root, Ref zone, const NameScratch& name, uint32_t type,
              Found& found) noexcept;
Ref find_node(const Table& table, Found& found, const NameScratch& name, uint32_t label) noexcept;
Ref find_rrset(const Table& table, Ref node, uint32_t type) noexcept;
// Returns the node's next signed RRsetRef after `after`, or 0. If `after` is 0, it starts at the
// first.
Ref find_signed(const Table& table, Ref node, Ref after) noexcept;
// These prefetch what a lookup will read. They do not change its result.
void fetch_shard(const Table& table, Lane& lane) noexcept;
void fetch_slot(const Table& table, const Lane& lane) noexcept;
void fetch_node(const Table& table, Lane& lane) noexcept;
bool fetch_ancestor_shard(const Table& table, Lane& lane) noexcept;
void fetch_rrset(const Table& table, const Lane& lane) noexcept;

// locate.cc
void set_client(Client& client, std::span<const uint8_t, 16> octets, uint32_t family,
                uint32_t bits) noexcept;
uint32_t locate(const Table& table, Ref map, const Client& client) noexcept;
void fetch_counts(const Table& table, Ref map, Lane& lane) noexcept;
void fetch_network(const Table& table, Ref map, const Lane& lane) noexcept;

// pick.cc: chooses the endpoints of a steered answer. `none` means NODATA.
enum class Pick : uint32_t { ok, none, servfail };
Pick pick(Kernel& k, uint32_t local_policy, uint32_t type, bool is_single) noexcept;
void count_pop(Kernel& k) noexcept;

// members.cc
uint32_t negative_log2(uint32_t h) noexcept;

// choose.cc: the pickers, which select among the working endpoints.
uint32_t client_key(const Client& client, uint32_t bits, uint32_t seed) noexcept;
void choose(Kernel& k, uint32_t picker, uint32_t answers, Ref endpoints, uint32_t key) noexcept;
void choose_bundled(Kernel& k, uint32_t picker, uint32_t answers, Ref endpoints,
                    uint32_t key) noexcept;

// affinity.cc: the picker that keeps each name on the same few endpoints.
void choose_by_name(Kernel& k, uint32_t setting, Ref endpoints, uint32_t key, uint32_t hash,
                    bool bundled) noexcept;

// respond.cc. Synthesis is the outcome of making a CNAME from a DNAME.
enum class Synthesis : uint32_t { ok, full, too_long };
bool is_steered(const Kernel& k, Ref ref) noexcept;
// Whether the RRset at `ref` may depend on the client: it is steered, or it has address hints.
bool is_tailored(const Kernel& k, Ref ref) noexcept;
// Whether `k.target` is at or below the apex of the zone that was found.
bool ends_in_apex(const Kernel& k) noexcept;
bool answer_static(Kernel& k) noexcept;
bool answer_steered(Kernel& k, uint32_t type) noexcept;
bool repeats_address(const Kernel& k, uint32_t i, uint32_t type) noexcept;
bool is_signed_zone(const Kernel& k, Ref zone) noexcept;
bool answer_any(Kernel& k) noexcept;
bool authority_soa(Kernel& k) noexcept;
uint32_t negative_ttl_of(const Kernel& k) noexcept;
bool authority_referral(Kernel& k) noexcept;
void additional_of(Kernel& k, uint32_t from) noexcept;
// Adds the addresses of the targets of the RRs in message [from, to). Each target begins at
// `target_at` of its RDATA.
void additional_in(Kernel& k, uint32_t from, uint32_t to, uint32_t target_at) noexcept;
// `dname_pos` is the message offset of the DNAME. If it is before the write position, the DNAME is
// already there.
Synthesis answer_subtree(Kernel& k, uint32_t dname_pos) noexcept;

// hints.cc
// Octets of the priority in front of the target.
constexpr uint32_t service_target_at = 2;
bool answer_hinted(Kernel& k) noexcept;

// records.cc: steered records of other types than A, AAAA and CNAME.
Ref find_records(const Table& table, Ref steering, const Endpoint& endpoint,
                 uint32_t type) noexcept;
// The records do not fit; nothing is written.
constexpr uint32_t records_full = ~0u;
// The records are written, and have no target names that need additional addresses.
constexpr uint32_t no_target = ~1u;
uint32_t answer_records(Kernel& k, uint32_t type) noexcept;

// reflect.cc: answers with the address of the resolver or of the client subnet.
bool find_reflect(Kernel& k) noexcept;
uint32_t read_reflect_ttl_secs(const Kernel& k) noexcept;
bool answer_reflected(Kernel& k) noexcept;

// variants.cc: the signatures of RRsets that depend on the client. Each possible form, a variant,
// is signed in advance. `full` means that they do not fit, and `missing` that there are none.
enum class Variant : uint32_t { written, full, missing };
bool has_variants(const Kernel& k) noexcept;
Variant sign_variant(Kernel& k, uint32_t from) noexcept;
Ref find_nodata(const Kernel& k) noexcept;

// denial.cc: NSEC and NSEC3 proofs.
void note_wildcard(Kernel& k) noexcept;
bool prove_wildcards(Kernel& k) noexcept;
bool prove_negative(Kernel& k, Lookup result) noexcept;
bool prove_insecure(Kernel& k) noexcept;

// writer.cc
// Octets of an RR in front of its RDATA when the owner is a pointer.
constexpr uint32_t rr_head_size = 12;
void begin(Writer& out, uint8_t* message, uint32_t end) noexcept;
void clear(Writer& out, uint32_t end) noexcept;
uint32_t opt_size(const Question& q) noexcept;
bool fits(const Writer& out, uint32_t size) noexcept;
uint32_t copy_rrset(Writer& out, const Table& table, Ref rrset, uint32_t owner_pos,
                    uint32_t apex_pos) noexcept;
void shorten_servers(Writer& out, uint32_t from, const NameScratch& name) noexcept;
void write_pointer(uint8_t* to, uint32_t pos) noexcept;
bool pointable(uint32_t pos) noexcept;
// Where RDATA is to be written; null if the RR does not fit.
uint8_t* begin_rr(Writer& out, uint32_t owner_pos, uint32_t type, uint32_t ttl,
                  uint32_t data_size) noexcept;
uint32_t ttl_at(const Writer& out, uint32_t pos) noexcept;
void lower_ttls(Writer& out, uint32_t from, uint32_t secs) noexcept;
void read_name(const Writer& out, uint32_t pos, NameScratch& name) noexcept;
// As read_name, with the hashes.
void load_name(const Writer& out, uint32_t pos, NameScratch& name) noexcept;
uint32_t apex_pos_of(const NameScratch& name, const Found& found) noexcept;
// OPT with the client subnet; append_options adds the rest.
void write_opt(Writer& out, const Question& q, uint32_t extended_rcode, uint32_t udp_size,
               uint32_t scope) noexcept;
uint32_t finish(Writer& out, const Question& q) noexcept;

// These read and write big-endian numbers at any alignment.
inline uint32_t read_u16(const uint8_t* at) noexcept {
  return static_cast<uint32_t>(at[0]) << 8 | at[1];
}
inline uint32_t read_u32(const uint8_t* at) noexcept {
  return read_u16(at) << 16 | read_u16(at + 2);
}
inline void write_u16(uint8_t* at, uint32_t value) noexcept {
  at[0] = static_cast<uint8_t>(value >> 8);
  at[1] = static_cast<uint8_t>(value);
}

// The ref of the RRSIG set of the RRset at `rrset`. It follows the RRs (padded to an even size) and
// their 16-bit list of compression pointers, at a multiple of 4.
inline Ref signatures_at(const Table& table, Ref rrset) noexcept {
  const auto& head = table.at<RRset>(rrset);
  const uint32_t size = head.length + (head.length & 1u) + head.fixup_count * 2u;
  return (rrset + static_cast<uint32_t>(sizeof(RRset)) + size + 3) & ~uint32_t{3};
}

template <typename Flag>
bool has(uint32_t flags, Flag flag) noexcept {
  return (flags & static_cast<uint32_t>(flag)) != 0;
}

}  // namespace azimuth
