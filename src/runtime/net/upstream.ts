// SPDX-License-Identifier: Apache-2.0
/**
 * Asks one upstream resolver, and remembers what it can do: EDNS, and its server cookie. `firstAnswer`
 * chooses among several.
 *
 * Each query has a port and an id of its own, and a client cookie if the upstream knows EDNS. Replies
 * that are for another question are ignored, because they may be forged: the true one may still come.
 *
 * An RCODE is never a failure of the upstream, since clients choose the questions: five odd ones would
 * open the breaker, and the zone would fail for everybody.
 *
 * RFC 5452 §9; RFC 6891 §7 servers without EDNS; RFC 7873 §5.3; RFC 7766 §5 TCP after a truncated answer;
 * RFC 7871 §7.1.3, §7.3 client subnet.
 */
import { randomBytes, randomInt } from "node:crypto";
import { monotonicMs } from "../../base/system/clock.ts";
import { composeQuery } from "../../dns/protocol/compose.ts";
import { EdnsOption, Rcode, rcodeText } from "../../dns/protocol/iana.ts";
import {
  type ClientSubnet,
  concat,
  type Edns,
  type EdnsOptionValue,
  isMessage,
  type Message,
  type Question,
  readClientSubnet,
  readMessage,
} from "../../dns/protocol/message.ts";
import {
  type Breaker,
  choose,
  createBreaker,
  noteAnswer,
  noteFailure,
} from "../../serving/forward/breaker.ts";
import { mismatch, truncatedHead } from "../../serving/forward/reply.ts";
import type { UpstreamStatus } from "../../state/documents/upstreams.ts";
import { printServer, type ServerAddress } from "../../steering/resource/server-address.ts";
import { askUdp } from "./ask-udp.ts";
import { exchange } from "./exchange.ts";

const TIMEOUT_MS = 3000;
const AGAIN_MS = 1000;
/** So long the first upstream has before the next one is asked as well. */
const HEDGE_MS = 400;
/** So long an upstream without EDNS is asked without it. */
const PLAIN_MS = 3_600_000;
const CLIENT_COOKIE_SIZE = 8;
const RCODE_BADCOOKIE = 23;

export interface UpstreamQuery extends Question {
  readonly dnssecOk: boolean;
  readonly cd: boolean;
  /** Left out for an upstream that refuses it, or has no EDNS. */
  readonly subnet?: ClientSubnet | undefined;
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
  log: Record<"info" | "warn", (fields: Record<string, string>, text: string) => void>,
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
      const answer = isLoop ? "it is this server itself, so queries would loop" : received;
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
        log.warn({ upstream, reason: answer }, "a resolver is skipped after several failures");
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
  } else if (answer.rcode === Rcode.REFUSED && query.subnet !== undefined && !isPlain) {
    answer = await askOnce(server, { ...query, subnet: undefined }, memory);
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
  const { name, type, class: cls, dnssecOk, cd, subnet } = query;
  const edns =
    memory === null
      ? {}
      : { edns: { dnssecOk, options: [cookieOf(memory)] }, ...(subnet && { ecs: subnet }) };
  const octets = composeQuery({ name, type, class: cls, id, cd, rd: true, ...edns });
  let reason = "it did not answer";
  let answer: Message | null = null;
  const accepts = (reply: Uint8Array): boolean => {
    const message = readMessage(reply);
    const wrong = isMessage(message)
      ? (mismatch(message, id, query) ??
        otherSubnet(message, subnet) ??
        takeCookie(message, memory))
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
  const failure = await exchange({ remote, key: null }, octets, limits, accepts);
  return answer ?? failure?.reason ?? reason;
}

/** The client subnet of an answer, with its scope; null if it has none. */
export function subnetIn({ edns }: Message): ClientSubnet | null {
  const option = edns?.options.find(({ code }) => code === EdnsOption.ECS);
  return option === undefined ? null : readClientSubnet(option.data);
}

function otherSubnet(answer: Message, asked: ClientSubnet | undefined): string | null {
  const got = asked === undefined ? null : subnetIn(answer);
  if (asked === undefined || got === null) return null;
  const isSame =
    got.family === asked.family &&
    got.source === asked.source &&
    startsWith(got.address, asked.address);
  return isSame ? null : "the answer is for another client subnet";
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
  if (!startsWith(data, memory.clientCookie)) return "the answer has a wrong client cookie";
  if (data.length > CLIENT_COOKIE_SIZE) memory.serverCookie = data.slice(CLIENT_COOKIE_SIZE);
  return null;
}

function cookieIn({ options }: Edns): Uint8Array | undefined {
  return options.find(({ code }) => code === EdnsOption.COOKIE)?.data;
}

function startsWith(data: Uint8Array, start: Uint8Array): boolean {
  return start.every((octet, i) => data[i] === octet);
}

/**
 * Asks the upstreams one after the other until one has an answer. A slow one is not waited for before
 * the next is asked. SERVFAIL counts if no other says more; null if none answers.
 */
export function firstAnswer(
  upstreams: readonly Upstream[],
  query: UpstreamQuery,
): Promise<Message | null> {
  const { order, trial } = choose(upstreams, monotonicMs());
  const left = [...order];
  let running = 0;
  let isDone = false;
  let failure: Message | null = null;
  return new Promise((resolve) => {
    const end = (answer: Message | null): void => {
      isDone = true;
      resolve(answer);
    };
    const next = (): void => {
      const upstream = left.shift();
      if (isDone) return;
      if (upstream !== undefined) void start(upstream);
      else if (running === 0) end(failure);
    };
    const start = async (upstream: Upstream): Promise<void> => {
      running += 1;
      const timer = setTimeout(next, HEDGE_MS);
      const answer = await upstream.ask(query);
      clearTimeout(timer);
      running -= 1;
      if (answer?.rcode === Rcode.SERVFAIL) failure = answer;
      else if (answer !== null) return end(answer);
      next();
    };
    if (trial !== null) void start(trial);
    next();
  });
}
