// SPDX-License-Identifier: Apache-2.0
/**
 * Answers the ordinary queries that need the transfer thread: signed ones, those that ask when a
 * secondary zone expires (EDNS EXPIRE) or for the SOA of a private zone, and those of browsers for a
 * name below the agent domain. The kernel answers them as usual, the remaining time is inserted,
 * and requests.ts signs the reply.
 *
 * Secondaries send signed queries for the SOA before a transfer. The answer must leave space for
 * the signature. If it does not fit then, it is sent empty with TC, as the kernel would do.
 */

import { TRANSPORT_HTTPS } from "../../../base/layout/gen/enums.ts";
import * as slot from "../../../base/layout/gen/slab.ts";
import { TCP_SIZE_MAX } from "../../../base/layout/limits.ts";
import { settingsFlags } from "../../../base/layout/settings.ts";
import { monotonicMs } from "../../../base/system/clock.ts";
import { EdnsOption, Type } from "../../../dns/protocol/iana.ts";
import {
  HEADER_SIZE,
  isMessage,
  OPTION_HEAD_SIZE,
  optionsSize,
  readMessage,
} from "../../../dns/protocol/message.ts";
import { lowerName, nameToText } from "../../../dns/protocol/names.ts";
import { apexAt } from "../../../serving/table/find-zone.ts";
import { tableViews } from "../../../serving/table/reader.ts";
import { mayPass } from "../../../serving/transfer/access.ts";
import { findQueryRules } from "../../../steering/resource/query-rules.ts";
import { createAnswerer } from "../../dataplane/answerer.ts";
import { countPlanMemoryRows } from "../../dataplane/memory.ts";
import { createSettingsMirror } from "../../dataplane/settings-mirror.ts";
import { putQuestion } from "../../dataplane/slow-link.ts";
import { identifyRequestSender, parseAccessRules } from "./asker.ts";
import { type TransferContext } from "./context.ts";
import { type Asked, buildBareReply, type Handler } from "./requests.ts";

/** The settings that send queries to this thread. */
const SLOW_FLAGS =
  settingsFlags.SLOW_EXPIRE | settingsFlags.SLOW_PRIVATE_SOA | settingsFlags.FORWARD;

export function createQueryHandler(
  context: TransferContext,
  counters: Float64Array,
  expireOf: (apex: string) => number | null,
): Handler {
  const { memory, udpSizeMax, watch } = context;
  const { table, plans } = memory;
  const mirror = createSettingsMirror(memory.settings);
  const kernel = {
    table,
    plans,
    settings: mirror.words,
    counters,
    planRows: countPlanMemoryRows(plans.buffer),
  };

  /** The request that the kernel is answering. */
  let current: Asked;
  const admitsToZone = (zone: number): boolean =>
    mayQueryPrivateZone(context, nameToText(apexAt(table, zone)), current);
  const answerer = createAnswerer("ts", kernel, { udpSizeMax, admitsToZone });

  const slabSize = Math.ceil((slot.PACKET_SLOT_SIZE + TCP_SIZE_MAX) / 4) * 4;
  const slab = tableViews(new ArrayBuffer(slabSize));
  let randomState = Date.now() | 0;

  return async (asked) => {
    const { job, octets, key, room: limit, reply } = asked;
    current = asked;

    // A secondary checks all its zones at once. If a rate limit dropped the answers, they would go stale.
    const isExempt = key !== null;
    mirror.followWithout(SLOW_FLAGS, isExempt);

    randomState = putQuestion(slab, { ...job.request, octets }, TCP_SIZE_MAX, randomState);
    slab.u32[slot.PACKET_SLOT_UNIX_SECS >> 2] = Math.floor(Date.now() / 1000);
    slab.u32[slot.PACKET_SLOT_NOW_MS >> 2] = monotonicMs();
    const size = watch.read((root) => {
      answerer.root = root;
      return answerer.answer(slab, 0);
    });

    const answer = slab.u8.slice(slot.PACKET_SLOT_SIZE, slot.PACKET_SLOT_SIZE + size);
    putExpire(answer, expireOf);
    if (size === 0) await job.send(new Uint8Array(0), true);
    else await reply(size <= limit ? answer : truncateAnswer(answer));
  };
}

/**
 * Checks what the table cannot: the rules that need a key or a certificate, and `allowTransfer`,
 * whose clients may query the zone's SOA.
 */
function mayQueryPrivateZone(context: TransferContext, apex: string, asked: Asked): boolean {
  const transfer = context.zoneOf(apex)?.transfer;
  if (transfer === undefined) return false;

  const client = identifyRequestSender(context, asked);
  const { name, type } = asked.message.questions[0]!;
  const asksForSoa = type === Type.SOA && nameToText(lowerName(name)) === apex;
  if (asksForSoa && mayPass(parseAccessRules(transfer.allowTransfer), client)) return true;

  const rules = findQueryRules(transfer);
  if (rules === undefined) return false;
  const tls = client.tls || asked.job.request.transport === TRANSPORT_HTTPS;
  return mayPass(parseAccessRules(rules), { ...client, tls });
}

/**
 * Overwrites the EXPIRE option for a secondary zone with its remaining time. The kernel has written
 * the SOA's value, which is right only for a primary (RFC 7314 §3.2). OPT is the last record.
 */
function putExpire(answer: Uint8Array, expireOf: (apex: string) => number | null): void {
  const message = readMessage(answer);
  if (!isMessage(message) || message.edns === null) return;
  const soa = message.answers.find(({ type }) => type === Type.SOA);
  const secsLeft = soa === undefined ? null : expireOf(nameToText(lowerName(soa.owner)));
  if (secsLeft === null) return;

  const { options } = message.edns;
  const view = new DataView(answer.buffer, answer.byteOffset);
  let offset = answer.length - optionsSize(options);
  for (const { code, data } of options) {
    if (code === EdnsOption.EXPIRE && data.length === 4)
      view.setUint32(offset + OPTION_HEAD_SIZE, secsLeft);
    offset += OPTION_HEAD_SIZE + data.length;
  }
}

/** Returns only header and question, with TC set. */
function truncateAnswer(answer: Uint8Array): Uint8Array {
  const out = buildBareReply(answer, answer[3]! & 15);
  out.set(answer.subarray(0, HEADER_SIZE - 8));
  out[2]! |= 0x02;
  return out;
}
