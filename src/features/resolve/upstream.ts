// SPDX-License-Identifier: Apache-2.0
/**
 * Asks one upstream resolver, and remembers what it can do: EDNS, and its server cookie.
 *
 * Each query has a port and an id of its own, and a client cookie if the upstream knows EDNS. Replies
 * that are for another question are ignored, because they may be forged: the true one may still come.
 *
 * An RCODE is never a failure of the upstream, since clients choose the questions: five odd ones would
 * open the breaker, and the zone would fail for everybody.
 *
 * RFC 5452 §9; RFC 6891 §7 servers without EDNS; RFC 7873 §5.3; RFC 7766 §5 TCP after a truncated answer.
 */
import { randomBytes, randomInt } from "node:crypto";
import type { UpstreamStatus } from "../../control/upstreams.ts";
import { composeQuery } from "../../dns/compose.ts";
import { EdnsOption, Rcode, rcodeText } from "../../dns/iana.ts";
import {
  concat,
  type Edns,
  type EdnsOptionValue,
  isMessage,
  type Message,
  type Question,
  readMessage,
} from "../../dns/message.ts";
import { type Breaker, createBreaker, noteAnswer, noteFailure } from "../../forward/breaker.ts";
import { mismatch, truncatedHead } from "../../forward/reply.ts";
import { askUdp } from "../../net/ask-udp.ts";
import { exchange } from "../../net/zone-client.ts";
import { printServer, type ServerAddress } from "../../resource/server-address.ts";
import type { Log } from "../../telemetry/log.ts";

const TIMEOUT_MS = 3000;
const AGAIN_MS = 1000;
/** So long an upstream without EDNS is asked without it. */
const PLAIN_MS = 3_600_000;
const CLIENT_COOKIE_SIZE = 8;
const RCODE_BADCOOKIE = 23;

export interface UpstreamQuery extends Question {
  readonly dnssecOk: boolean;
  readonly cd: boolean;
}

export interface Upstream {
  readonly breaker: Breaker;
  readonly status: () => UpstreamStatus;
  /** Its answer, with SERVFAIL for every other error; null if there is none. Never rejects. */
  ask(query: UpstreamQuery): Promise<Message | null>;
  /** Whether a request is a query that `ask` has sent: then the upstream is this server itself. */
  hasSent(request: Message): boolean;
}

/** `now` is the clock of the breaker. The log gets a line when it opens, and when it closes again. */
export function createUpstream(
  server: ServerAddress,
  now: () => number,
  log: Pick<Log, "info" | "warn">,
): Upstream {
  const breaker = createBreaker();
  const upstream = printServer(server);
  let [answered, failed] = [0, 0];
  const memory: Memory = {
    clientCookie: new Uint8Array(randomBytes(CLIENT_COOKIE_SIZE)),
    serverCookie: null,
    plainUntil: Number.NEGATIVE_INFINITY,
  };
  let isLoop = false;
  let error: string | null = null;
  return {
    breaker,
    status: () => ({ upstream, state: breaker.state, answered, failed, error }),
    hasSent({ edns }) {
      const data = edns === null ? undefined : cookieIn(edns);
      if (data === undefined || !startsWith(data, memory.clientCookie)) return false;
      isLoop = true;
      return true;
    },
    async ask(query) {
      const received = await askAny(server, query, memory, now);
      // Another server may have the address later.
      isLoop &&= typeof received === "string" || received.rcode === Rcode.SERVFAIL;
      const answer = isLoop ? "it is this server itself" : received;
      const wasClosed = breaker.state === "closed";
      if (typeof answer !== "string") {
        noteAnswer(breaker);
        if (!wasClosed) log.info({ upstream }, "a resolver answers again");
        if (isUseful(answer)) {
          answered += 1;
          return answer;
        }
        failed += 1;
        error = `it returned ${rcodeText(answer.rcode)}`;
        return { ...answer, rcode: Rcode.SERVFAIL, answers: [], authorities: [], additionals: [] };
      }
      noteFailure(breaker, now());
      if (wasClosed && breaker.state === "open") {
        log.warn({ upstream, reason: answer }, "a resolver is left alone after several failures");
      }
      failed += 1;
      error = answer;
      // It may be another program by the time when it answers again.
      memory.serverCookie = null;
      return null;
    },
  };
}

interface Memory {
  readonly clientCookie: Uint8Array;
  /** Null if it has sent none. */
  serverCookie: Uint8Array | null;
  plainUntil: number;
}

/** Its answer in the form that it knows, or why there is none. */
async function askAny(
  server: ServerAddress,
  query: UpstreamQuery,
  memory: Memory,
  now: () => number,
): Promise<Message | string> {
  const isPlain = now() < memory.plainUntil;
  let answer = await askOnce(server, query, isPlain ? null : memory);
  if (typeof answer === "string") return answer;
  // The answer had the new cookie.
  if (answer.rcode === RCODE_BADCOOKIE) answer = await askOnce(server, query, memory);
  else if (!isPlain && (answer.rcode === Rcode.FORMERR || answer.rcode === Rcode.NOTIMP)) {
    answer = await askOnce(server, query, null);
    // With the same error again, it was about the question.
    if (typeof answer !== "string" && isUseful(answer)) memory.plainUntil = now() + PLAIN_MS;
  }
  return answer;
}

function isUseful({ rcode }: Message): boolean {
  return rcode === Rcode.NOERROR || rcode === Rcode.NXDOMAIN || rcode === Rcode.SERVFAIL;
}

/** Without `memory` the query has no EDNS. */
async function askOnce(
  server: ServerAddress,
  query: UpstreamQuery,
  memory: Memory | null,
): Promise<Message | string> {
  const id = randomInt(0x1_0000);
  const { name, type, class: cls, dnssecOk, cd } = query;
  const edns = memory === null ? {} : { edns: { dnssecOk, options: [cookieOf(memory)] } };
  const octets = composeQuery({ name, type, class: cls, id, cd, rd: true, ...edns });
  let reason = "it did not answer";
  let answer: Message | null = null;
  const accepts = (reply: Uint8Array): boolean => {
    const message = readMessage(reply);
    const wrong = isMessage(message)
      ? (mismatch(message, id, query) ?? takeCookie(message, memory))
      : `malformed: ${message.error}`;
    if (wrong !== null) reason = wrong;
    else answer = message as Message;
    return wrong === null;
  };
  let isTruncated = false;
  const acceptsDatagram = (reply: Uint8Array): boolean => {
    const head = truncatedHead(reply);
    // Nothing of it is used, so it needs neither a cookie nor a question.
    const isBare = head?.qr === true && head.id === id && head.questions.length === 0;
    isTruncated = isBare || (head !== null && mismatch(head, id, query) === null);
    return isTruncated || accepts(reply);
  };
  await askUdp(server, octets, TIMEOUT_MS, { accepts: acceptsDatagram, againMs: AGAIN_MS });
  if (!isTruncated) return answer ?? reason;
  const remote = { id: "", addresses: [server], key: null, source: null, tls: null };
  const limits = { connectMs: TIMEOUT_MS, idleMs: TIMEOUT_MS, wholeMs: TIMEOUT_MS };
  const whole = { ...limits, recordsMax: 0, octetsMax: 0 };
  const failure = await exchange({ remote, key: null }, octets, whole, accepts);
  return answer ?? failure ?? reason;
}

function cookieOf({ clientCookie, serverCookie }: Memory): EdnsOptionValue {
  const data = serverCookie === null ? clientCookie : concat([clientCookie, serverCookie]);
  return { code: EdnsOption.COOKIE, data };
}

/** RFC 7873 §5.3: an answer without our cookie is forged if the upstream knows cookies. */
function takeCookie({ edns }: Message, memory: Memory | null): string | null {
  if (memory === null) return null;
  const data = edns === null ? undefined : cookieIn(edns);
  if (data === undefined) return memory.serverCookie === null ? null : "the answer has no cookie";
  if (!startsWith(data, memory.clientCookie)) return "the answer has another cookie";
  if (data.length > CLIENT_COOKIE_SIZE) memory.serverCookie = data.slice(CLIENT_COOKIE_SIZE);
  return null;
}

function cookieIn({ options }: Edns): Uint8Array | undefined {
  return options.find(({ code }) => code === EdnsOption.COOKIE)?.data;
}

function startsWith(data: Uint8Array, start: Uint8Array): boolean {
  return start.every((octet, i) => data[i] === octet);
}
