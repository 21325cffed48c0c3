// SPDX-License-Identifier: Apache-2.0
#include "src/addon/kernel_handle.hh"

#include <sys/mman.h>
#include <unistd.h>

#include <span>

#include "src/udp/batch.hh"

namespace azimuth {

namespace {

template <typename Array>
auto span_of(const Napi::Value& value) {
  auto array = value.As<Array>();
  return std::span(array.Data(), array.ElementLength());
}

uint32_t number(const Napi::Value& value) { return value.As<Napi::Number>().Uint32Value(); }

// Requests huge pages for the table, because with small pages address translation takes most of the
// time of a lookup. The table is filled from its beginning, so this wastes at most one huge page.
// The system may refuse.
void request_huge_pages([[maybe_unused]] std::span<const uint8_t> table) noexcept {
#ifdef MADV_HUGEPAGE
  const auto page = static_cast<uintptr_t>(sysconf(_SC_PAGESIZE));
  const auto from = reinterpret_cast<uintptr_t>(table.data());
  const uintptr_t first = (from + page - 1) / page * page;
  const uintptr_t end = (from + table.size()) / page * page;
  if (first < end) madvise(reinterpret_cast<void*>(first), end - first, MADV_HUGEPAGE);
#endif
}

// Holds for each stage the milliseconds from `begin` until the stage first ended.
struct Stopwatch {
  uint64_t begin;
  std::span<double> times;
};

void note_time(void* context, Stage stage) noexcept {
  auto& watch = *static_cast<Stopwatch*>(context);
  double& time = watch.times[static_cast<size_t>(stage)];
  if (time == 0) time = static_cast<double>(monotonic_ns() - watch.begin) / 1e6;
}

}  // namespace

Napi::Function KernelHandle::define(Napi::Env env) {
  return DefineClass(env, "Kernel",
                     {InstanceMethod<&KernelHandle::AnswerBatch>("answerBatch"),
                      InstanceMethod<&KernelHandle::AnswerTimed>("answerTimed")});
}

KernelHandle::KernelHandle(const Napi::CallbackInfo& info) : Napi::ObjectWrap<KernelHandle>(info) {
  for (uint32_t i = 0; i < 7; i += 1) memories_[i] = Napi::Persistent(info[i].As<Napi::Object>());
  const KernelMemory memory = {
      .table = span_of<Napi::Uint8Array>(info[0]),
      .plans = span_of<Napi::Int32Array>(info[1]),
      .counters = span_of<Napi::Float64Array>(info[2]),
      .cursors = span_of<Napi::Uint32Array>(info[3]),
      .settings = span_of<Napi::Int32Array>(info[4]),
      .limits = span_of<Napi::Int32Array>(info[5]),
      .forwarded = span_of<Napi::Uint8Array>(info[6]),
  };
  request_huge_pages(memory.table);
  kernel_.emplace(memory, number(info[7]), number(info[8]));
}

void KernelHandle::AnswerBatch(const Napi::CallbackInfo& info) {
  answer_batch(*kernel_, number(info[0]), span_of<Napi::Uint8Array>(info[1]), number(info[2]),
               number(info[3]), number(info[4]));
}

void KernelHandle::AnswerTimed(const Napi::CallbackInfo& info) {
  Stopwatch watch = {monotonic_ns(), span_of<Napi::Float64Array>(info[3])};
  kernel_->mark = note_time;
  kernel_->mark_context = &watch;
  answer_batch(*kernel_, number(info[0]), span_of<Napi::Uint8Array>(info[1]), number(info[2]), 0,
               1);
  kernel_->mark = nullptr;
}

}  // namespace azimuth
