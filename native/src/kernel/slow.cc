// SPDX-License-Identifier: Apache-2.0
//
// Refuses a request that the kernel leaves to the transfer thread (the verdict Slow), when no such
// thread can take it. NOTIFY and UPDATE get NOTIMP, transfers and requests with TSIG get REFUSED,
// and other queries SERVFAIL. Twin of src/serving/answer/slow.ts.
#include "src/kernel/kernel.hh"

namespace azimuth {

void refuse_slow(Kernel& k, PacketSlot& slot) noexcept {
  constexpr uint32_t mask_opcode = 0x78;
  Lane& lane = k.lanes[0];
  uint8_t* message = reinterpret_cast<uint8_t*>(&slot) + sizeof(PacketSlot);
  const std::span<const uint8_t> request = {message, slot.size_in};

  const bool has_tsig = parse(request, lane.name, lane.question) == Verdict::Slow;
  const bool has_other_opcode = (message[2] & mask_opcode) != 0;
  if (has_other_opcode) parse_foreign(request, lane.question);

  begin(k.out, message, lane.question.end);
  const uint32_t type = lane.question.type;
  const bool is_refused = has_tsig || type == type_axfr || type == type_ixfr;
  k.out.rcode = has_other_opcode ? rcode_notimp : is_refused ? rcode_refused : rcode_servfail;
  if (lane.question.edns != 0) {
    k.name = &lane.name;
    k.question = &lane.question;
    k.slot = &slot;
    k.out.limit = slot.room;
    k.picked.scope = 0;
    begin_opt(k, Verdict::Slow);
    write_opt(k.out, lane.question, 0, k.answer_size_max, 0);
    append_options(k);
  }

  slot.size_out = finish(k.out, lane.question);
  if (has_other_opcode) k.count(offsetof(Counters, notimp));
  else k.count(is_refused ? offsetof(Counters, refused) : offsetof(Counters, servfail));
  k.count(offsetof(Counters, octets_out), slot.size_out);
}

}  // namespace azimuth
