// SPDX-License-Identifier: Apache-2.0
#include "src/addon/zone_handle.hh"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <charconv>
#include <climits>
#include <cstdlib>
#include <cstring>
#include <memory>

#include "src/addon/writers.hh"
#include "src/host_library.hh"
#include "src/zones/record_run.hh"
#include "src/zones/sha256.hh"
#include "src/zones/small_zone.hh"

namespace azimuth {

namespace {

using small::Octets;

// A JavaScript string as zero-terminated UTF-8. It is empty if the string is too long for a path or
// contains a zero.
class ShortText {
 public:
  explicit ShortText(Napi::Value value) noexcept {
    napi_get_value_string_utf8(value.Env(), value, chars_.data(), chars_.size(), &size_);
    if (size_ >= PATH_MAX || std::memchr(chars_.data(), 0, size_) != nullptr) size_ = 0;
    chars_[size_] = 0;
  }
  const char* chars() const noexcept { return chars_.data(); }
  Octets octets() const noexcept { return {reinterpret_cast<const uint8_t*>(chars()), size_}; }

 private:
  // Has room for one more character, so that a truncated string is seen to be too long.
  std::array<char, PATH_MAX + 5> chars_;
  size_t size_ = 0;
};

// Whether a stamp (the string that changes when the file does) can be made here. False for values
// that Node.js, with its signed numbers, may format differently. JavaScript stamps such files
// itself.
bool has_stamp(const struct stat& status) noexcept {
  return status.st_mtim.tv_sec >= 0 && status.st_ctim.tv_sec >= 0 && status.st_ino <= INT64_MAX;
}

// The most digits that a 64-bit number has.
constexpr size_t digits_max = 20;

char* put_number(char* at, auto number) noexcept {
  return std::to_chars(at, at + digits_max, number).ptr;
}

// Writes a time in nanoseconds. That number may not fit into 64 bits, so it is written in two
// parts.
char* put_time(char* at, const timespec& time) noexcept {
  if (time.tv_sec == 0) return put_number(at, time.tv_nsec);
  char* const end = put_number(at, time.tv_sec);

  // Adding 10^9 keeps the leading zeros. Its 1 overwrites the last digit of the seconds, which is
  // then restored.
  const char last = end[-1];
  at = put_number(end - 1, time.tv_nsec + 1'000'000'000);
  end[-1] = last;
  return at;
}

// Returns "mtime-size-ctime-inode".
Napi::Value format_stamp(Napi::Env env, const struct stat& status) {
  std::array<char, 8 * digits_max> text;
  char* at = put_time(text.data(), status.st_mtim);
  *at++ = '-';
  at = put_number(at, status.st_size);
  *at++ = '-';
  at = put_time(at, status.st_ctim);
  *at++ = '-';
  at = put_number(at, status.st_ino);

  napi_value stamp = nullptr;
  napi_create_string_latin1(env, text.data(), static_cast<size_t>(at - text.data()), &stamp);
  return {env, stamp};
}

// Room for one octet beyond the longest text, to detect a longer one, and for a final zero.
using TextRoom = std::array<uint8_t, small::text_size_max + 2>;

// Reads a file into `room`. Returns nothing unless it is a small regular file whose size did not
// change meanwhile. It must have no writer. Never blocks on a pipe.
Octets read_file(const char* path, struct stat& status, TextRoom& room) noexcept {
  const int file = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC | O_NOCTTY);
  if (file < 0) return {};

  const bool is_small = fstat(file, &status) == 0 && S_ISREG(status.st_mode) &&
                        static_cast<uint64_t>(status.st_size) <= small::text_size_max;
  const bool may_read = is_small && !has_writer(file, true);
  const bool is_whole = may_read && read(file, room.data(), room.size()) == status.st_size;
  close(file);
  return is_whole ? Octets(room).first(static_cast<size_t>(status.st_size)) : Octets();
}

// Views a typed array with one Node-API call, where Napi::TypedArrayOf makes several. One T
// consists of `words` elements of the array.
template <typename T>
std::span<T> span_of(Napi::Value array, size_t words = 1) noexcept {
  size_t length = 0;
  void* data = nullptr;
  napi_get_typedarray_info(array.Env(), array, nullptr, &length, &data, nullptr, nullptr);
  return {static_cast<T*>(data), length / words};
}

// A large zone gets room for one record or placeholder for each so many octets of its wire form or
// its text. GROWTH of src/reconciler/compile/native-zones.ts follows from them.
constexpr size_t wire_size_per_record = 16;
constexpr size_t text_size_per_record = 12;

// It is looked up once, when the addon is loaded.
[[maybe_unused]] const bool has_host_sha256 =
    (host_sha256 = HostLibrary().find("SHA256")) != nullptr;

// Asks for huge pages in memory that is about to be filled from its start. The faults of small
// pages would take a large share of a compilation.
template <typename T>
void prefer_huge_pages([[maybe_unused]] std::span<T> items) noexcept {
#ifdef MADV_HUGEPAGE
  constexpr size_t huge_size = 2 * 1024 * 1024;
  void* start = items.data();
  size_t size = items.size_bytes();
  if (std::align(huge_size, huge_size, start, size) != nullptr)
    madvise(start, size - size % huge_size, MADV_HUGEPAGE);
#endif
}

// Memory that is not initialized, so that only its used pages count. Empty if it is not available.
template <typename T>
struct Block {
  explicit Block(size_t count) noexcept {
    T* const data = static_cast<T*>(std::malloc(count * sizeof(T)));
    items = {data, data == nullptr ? 0 : count};
  }
  Block(const Block&) = delete;
  ~Block() { std::free(items.data()); }

  std::span<T> items;
};

class ZoneCompiler : public Napi::ObjectWrap<ZoneCompiler> {
 public:
  using ObjectWrap::ObjectWrap;

  static Napi::Function define(Napi::Env env) {
    return DefineClass(env, "ZoneCompiler",
                       {InstanceMethod<&ZoneCompiler::compile_text>("compileText"),
                        InstanceMethod<&ZoneCompiler::compile_file>("compileFile"),
                        InstanceMethod<&ZoneCompiler::compile_wire>("compileWire"),
                        InstanceMethod<&ZoneCompiler::compile_large>("compileLarge"),
                        StaticValue("zoneSizeMax", Napi::Number::New(env, small::zone_size_max))});
  }

 private:
  // compileText(apex, text, octets, place): writes the compiled zone to `octets` at place[0], and
  // advances place[0]. A declined zone changes nothing.
  void compile_text(const Napi::CallbackInfo& info) {
    size_t size = 0;
    char* const to = reinterpret_cast<char*>(memory_->text.data());
    napi_get_value_string_latin1(info.Env(), info[1], to, memory_->text.size(), &size);
    if (size <= small::text_size_max) compile(info, Octets(memory_->text).first(size));
  }

  // compileWire(apex, wire, octets, place): the same for records in wire form.
  void compile_wire(const Napi::CallbackInfo& info) {
    compile(info, span_of<const uint8_t>(info[1]), small::compile_wire);
  }

  // compileLarge(apex, input, octets, place, isText): like compileWire or compileText, for a zone
  // of any size that fits into the rest of `octets`. A declined zone may leave any octets there.
  // The facts of a text follow the zone, and place[1] becomes their size.
  void compile_large(const Napi::CallbackInfo& info) {
    const Octets input = span_of<const uint8_t>(info[1]);
    const std::span<uint32_t> place = span_of<uint32_t>(info[3]);
    const std::span<uint8_t> out = span_of<uint8_t>(info[2]).subspan(place[0]);
    const bool is_text = info[4].As<Napi::Boolean>().Value();
    const size_t count_max = input.size() / (is_text ? text_size_per_record : wire_size_per_record);
    const Block<small::Record> records(count_max);
    const Block<small::DraftNode> nodes(count_max);
    const Block<uint8_t> pool((is_text ? out.size() : 0) + small::pool_spare);
    const Block<small::Checkpoint> checkpoints(input.size() / small::checkpoint_distance);
    if (records.items.empty() || nodes.items.empty() || pool.items.empty()) return;

    small::Draft draft = {};
    draft.records = records.items;
    draft.node_room = nodes.items;
    draft.pool = pool.items;
    draft.checkpoints = checkpoints.items;
    draft.out = out;
    prefer_huge_pages(draft.records);
    prefer_huge_pages(draft.node_room);
    prefer_huge_pages(draft.pool);
    prefer_huge_pages(draft.out);
    const auto run = is_text ? small::compile : small::compile_wire;
    const size_t size = run(draft, ShortText(info[0]).octets(), input, place[0]).octets.size();
    if (size == 0) return;

    place[0] += static_cast<uint32_t>(size);
    place[1] = is_text ? static_cast<uint32_t>(write_text_facts(draft, out.subspan(size))) : 0;
  }

  // compileFile(apex, file, octets, place): the same for a file. Returns its stamp, or
  // undefined if it is declined. place[1] becomes 1 if the file ends with a newline, else 0.
  Napi::Value compile_file(const Napi::CallbackInfo& info) {
    struct stat status;
    const Octets text = read_file(ShortText(info[1]).chars(), status, memory_->text);
    uint32_t* const place = text.empty() || !has_stamp(status) ? nullptr : compile(info, text);
    if (place == nullptr) return info.Env().Undefined();

    place[1] = text.back() == '\n';
    return format_stamp(info.Env(), status);
  }

  // Compiles `text` for any method. Returns the words of the argument `place`, or null if the
  // zone is declined, which leaves it to the TypeScript compiler.
  uint32_t* compile(const Napi::CallbackInfo& info, Octets text,
                    decltype(small::compile)* run = small::compile) {
    uint32_t* const place = info[3].As<Napi::Uint32Array>().Data();
    const Octets zone = run(memory_->draft, ShortText(info[0]).octets(), text, place[0]).octets;
    if (zone.empty()) return nullptr;

    std::ranges::copy(zone, info[2].As<Napi::Uint8Array>().Data() + place[0]);
    place[0] += static_cast<uint32_t>(zone.size());
    return place;
  }

  struct Memory {
    TextRoom text;
    small::SmallDraft draft;
  };
  // Not zeroed: most of its pages are never touched.
  std::unique_ptr<Memory> memory_{new Memory};
};

}  // namespace

// readRecords(message, wire, place): see src/zones/record_run.hh.
Napi::Value read_records_call(const Napi::CallbackInfo& info) {
  const auto place = span_of<run::Place>(info[2], sizeof(run::Place) / sizeof(uint32_t));
  if (!place.empty())
    run::read_records(span_of<const uint8_t>(info[0]), span_of<uint8_t>(info[1]), place[0]);
  return info.Env().Undefined();
}

// stampFiles(files): the stamp of each file, or "" if it is unknown.
Napi::Value stamp_files(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  const auto files = info[0].As<Napi::Array>();
  const uint32_t count = files.Length();
  Napi::Array stamps = Napi::Array::New(env, count);
  for (uint32_t i = 0; i < count; i += 1) {
    const Napi::HandleScope scope(env);
    struct stat status;
    const bool is_known = stat(ShortText(files.Get(i)).chars(), &status) == 0 && has_stamp(status);
    stamps.Set(i, is_known ? format_stamp(env, status) : Napi::String::New(env, ""));
  }
  return stamps;
}

Napi::Function define_zone_compiler(Napi::Env env) { return ZoneCompiler::define(env); }

}  // namespace azimuth
