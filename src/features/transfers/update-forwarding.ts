// SPDX-License-Identifier: Apache-2.0
/**
 * Forwards an UPDATE for a secondary zone to its primaries (RFC 2136 §6), over TCP or TLS.
 *
 * Invariants
 *   unchanged     Request and reply are passed on as they are. So the primary checks the client's TSIG, even
 *                 with a key that is unknown here. The key of the remote is not used: it would lend its rights.
 *   known sender  The primary sees our address, and may trust it. So an unsigned update needs a rule that
 *                 names its address, and a connection, since the source of a datagram can be forged.
 *   no loops      A request that is under way is not forwarded again. Two secondaries that list each other
 *                 as primaries would otherwise pass it back and forth.
 */
import { hash } from "node:crypto";
import { TRANSPORT_UDP } from "../../base/layout/gen/enums.ts";
import { UDP_PLAIN_SIZE_MAX } from "../../base/layout/limits.ts";
import { Opcode, Rcode } from "../../dns/protocol/iana.ts";
import { isMessage, type Message, readMessage } from "../../dns/protocol/message.ts";
import { lowerName, nameToText } from "../../dns/protocol/names.ts";
import { get16 } from "../../dns/protocol/sink.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import { exchange } from "../../runtime/net/exchange.ts";
import {
  describeClient,
  formatSenderAddress,
  identifyRequestSender,
  parseAccessRules,
} from "../../runtime/threads/transfer/asker.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import {
  buildBareReply,
  type Handler,
  type UnknownKeyHandler,
} from "../../runtime/threads/transfer/requests.ts";
import { dropJob, type SlowJob } from "../../runtime/threads/transfer/slow-jobs.ts";
import { mayPass } from "../../serving/transfer/access.ts";
import { listZonePrimaries, type Primary } from "./primaries.ts";

/** The most updates being forwarded at once. Each has a connection to a primary. */
export const FORWARDED_MAX = 100;
const CONNECT_MS = 2000;
/** The time to wait for the reply of a primary that is not the last one to be tried. */
const REPLY_MS = 5000;
/** The time for all primaries together. An Azimuth primary may need this long to serve a change. */
const WHOLE_MS = 30_000;
/** For this long, a primary that has not replied is tried after the others. */
const DEMOTED_MS = 60_000;
/** Extended error (RFC 8914 §4.19). */
const PROHIBITED = 18;
/** In the third octet of the header. */
const FLAG_TC = 0x02;

export interface UpdateForwarding {
  /**
   * Returns a handler that forwards updates, and passes those that are not to be forwarded to
   * `otherwise`.
   */
  handle(otherwise: Handler): Handler;
  /**
   * Forwards an UPDATE that is signed with a key unknown here. Returns false if it is not to be
   * forwarded.
   */
  readonly handleUnknownKey: UnknownKeyHandler;
}

interface State {
  readonly context: TransferContext;
  /** Digests of the requests under way. */
  readonly running: Set<string>;
  /** The primaries that have recently failed to reply, as JSON. */
  readonly demoted: Set<string>;
}

export function createUpdateForwarding(context: TransferContext): UpdateForwarding {
  const state: State = { context, running: new Set(), demoted: new Set() };

  return {
    handle: (otherwise) => async (asked) => {
      const { job, message, key } = asked;
      const zone = findForwardingZone(context, message);
      if (zone === undefined) return otherwise(asked);

      // An unsigned update needs a rule that names its address (known sender).
      const rules = listRules(zone).filter(({ prefix }) => key !== null || prefix !== null);
      if (!mayPass(rules, identifyRequestSender(context, asked))) {
        context.log.info({ zone: zone.apex, from: formatSenderAddress(asked) }, "UPDATE refused");
        return void (await asked.refuse(Rcode.REFUSED, PROHIBITED));
      }
      if (key === null && job.request.transport === TRANSPORT_UDP)
        return void (await asked.refuse(Rcode.REFUSED, PROHIBITED, "sign the update, or use TCP"));

      if (!(await forwardUpdate(state, zone, job, message))) await asked.refuse(Rcode.SERVFAIL);
    },
    async handleUnknownKey(job) {
      const { octets } = job.request;
      const message = readMessage(octets);
      if (!isMessage(message)) return false;

      const zone = findForwardingZone(context, message);
      if (zone === undefined || !mayPass(listRules(zone), describeClient(job, null))) return false;

      if (!(await forwardUpdate(state, zone, job, message)))
        await job.send(buildBareReply(octets, Rcode.SERVFAIL), true);
      return true;
    },
  };
}

const listRules = ({ transfer }: WantedZone) => parseAccessRules(transfer.allowUpdateForwarding!);

function findForwardingZone(
  context: TransferContext,
  { opcode, questions }: Message,
): WantedZone | undefined {
  if (opcode !== Opcode.UPDATE || questions.length !== 1) return undefined;

  const zone = context.zoneOf(nameToText(lowerName(questions[0]!.name)));
  const forwards = zone?.transfer.allowUpdateForwarding && zone.transfer.primaries.length > 0;
  return forwards ? zone : undefined;
}

/** Makes an empty reply with TC set. It keeps the RCODE, because nsupdate ignores TC. */
function truncateReply(reply: Uint8Array): Uint8Array {
  const short = buildBareReply(reply, readRcode(reply));
  short[2]! |= FLAG_TC;
  return short;
}

/** The RCODE is the low four bits of the fourth octet. */
const readRcode = (reply: Uint8Array): number => reply[3]! & 0x0f;

/**
 * Forwards the update, and sends the reply to the client. Returns false if no primary has replied,
 * so that the caller must answer.
 */
async function forwardUpdate(
  state: State,
  zone: WantedZone,
  job: SlowJob,
  { edns }: Message,
): Promise<boolean> {
  const { context, running } = state;
  const isDatagram = job.request.transport === TRANSPORT_UDP;
  const digest = hash("sha256", job.request.octets);

  // A request that is under way is not forwarded again (no loops). A repeated datagram is answered
  // by the reply to the first one.
  if (running.has(digest) && isDatagram) return dropJob(job).then(() => true);
  if (running.has(digest) || running.size >= FORWARDED_MAX) return false;

  running.add(digest);
  const reply = await askPrimaries(state, zone, job).finally(() => running.delete(digest));
  if (reply === null) return false;

  const replySizeMax = Math.max(
    UDP_PLAIN_SIZE_MAX,
    Math.min(edns?.payload ?? 0, context.udpSizeMax),
  );
  await job.send(isDatagram && reply.length > replySizeMax ? truncateReply(reply) : reply, true);
  return true;
}

/**
 * Tries the primaries in turn, and returns the last reply. Like a client (RFC 2136 §4.6), it also
 * goes on to the next one after SERVFAIL or NOTIMP.
 */
async function askPrimaries(
  state: State,
  zone: WantedZone,
  job: SlowJob,
): Promise<Uint8Array | null> {
  const { context, demoted } = state;
  // Demoted primaries have rank 1, and go last.
  const rank = (primary: Primary): number => Number(demoted.has(JSON.stringify(primary)));
  const primaries = listZonePrimaries(context, zone).toSorted((a, b) => rank(a) - rank(b));
  const endsAt = performance.now() + WHOLE_MS;
  const logFields = { zone: zone.apex, from: formatSenderAddress({ job }) };

  let lastReply: Uint8Array | null = null;
  for (const primary of primaries) {
    const leftMs = endsAt - performance.now();
    if (leftMs <= 0 || job.isGone()) break;

    const waitMs = primary === primaries.at(-1) ? leftMs : Math.min(REPLY_MS, leftMs);
    const reply = await askPrimary(context, primary, job.request.octets, waitMs);
    if (typeof reply === "string") {
      demote(state, primary, reply);
      continue;
    }

    lastReply = reply;
    const rcode = readRcode(reply);
    context.log.info({ ...logFields, primary: primary.id, rcode }, "UPDATE forwarded");
    if (rcode !== Rcode.SERVFAIL && rcode !== Rcode.NOTIMP) break;
  }
  return lastReply;
}

function demote({ context, demoted }: State, primary: Primary, reason: string): void {
  const id = JSON.stringify(primary);
  if (demoted.has(id)) return;

  context.log.warn({ primary: primary.id, reason }, "an UPDATE could not be forwarded");
  demoted.add(id);
  setTimeout(() => demoted.delete(id), DEMOTED_MS).unref();
}

/** Returns the reply of one primary, or the reason why there is none. */
async function askPrimary(
  context: TransferContext,
  { id, address }: Primary,
  request: Uint8Array,
  waitMs: number,
): Promise<Uint8Array | string> {
  const remote = context.remoteOf(id);
  if (remote === undefined || address === null) return "the remote does not exist";

  // A request on a kept connection may be repeated, and an update would then be applied twice.
  const server = {
    remote: { ...remote, addresses: [address] },
    key: null,
    needsNewConnection: true,
  };
  const deadlines = { connectMs: CONNECT_MS, idleMs: waitMs, wholeMs: waitMs };
  let reply: Uint8Array | string = "the reply is for another request";
  // The callback gets the first reply, and ends the exchange by returning true. The first two
  // octets of a message are its id.
  const failure = await exchange(server, request, deadlines, (octets) => {
    // A copy, since its buffer is handed to another thread.
    if (get16(octets, 0) === get16(request, 0)) reply = new Uint8Array(octets);
    return true;
  });
  return failure?.reason ?? reply;
}
