// SPDX-License-Identifier: Apache-2.0
/**
 * Sends queries to an upstream resolver, and remembers whether it supports EDNS, and its server
 * cookie. A circuit breaker skips it after repeated failures. `askUpstreams` chooses among several
 * upstreams.
 *
 * Each query has its own port and id, and a client cookie if the upstream supports EDNS. Replies
 * for another question are ignored, because they may be forged and the true one may still arrive.
 *
 * An RCODE is never a failure of the upstream, since clients choose the questions: five odd ones would
 * open the breaker, and the zone would fail for everybody.
 *
 * RFC 5452 §9; RFC 6891 §7 servers without EDNS; RFC 7873 §5.3; RFC 7766 §5 TCP after a truncated answer;
 * RFC 7871 §7.1.3, §7.3 client subnet.
 */
import { randomBytes, randomInt } from "node:crypto";
import { monotonicMs } from "../../base/system/clock.ts";
import { clearDeadline, setDeadline } from "../../base/system/deadlines.ts";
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
  chooseUpstreams,
  createBreaker,
  noteAnswer,
  noteFailure,
} from "../../serving/forward/breaker.ts";
import { findReplyMismatch, readTruncatedHead } from "../../serving/forward/reply.ts";
import type { UpstreamStatus } from "../../state/documents/upstreams.ts";
import { printServer, type ServerAddress } from "../../steering/resource/server-address.ts";
import { type OpenSocket, sendUdpQuery } from "./ask-udp.ts";
import { exchange } from "./exchange.ts";

const TIMEOUT_MS = 3000;
/** A UDP query is sent again after this time. */
const RESEND_MS = 1000;
/** After this long without an answer, the next upstream is queried as well. */
const HEDGE_MS = 400;
/** For this long, an upstream that lacks EDNS gets queries without it. */
const NO_EDNS_MS = 3_600_000;
const CLIENT_COOKIE_SIZE = 8;
const RCODE_BADCOOKIE = 23;

export interface UpstreamQuery extends Question {
  readonly dnssecOk: boolean;
  /** The flag Checking Disabled. */
  readonly cd: boolean;
  /** Left out for an upstream that refuses it, or has no EDNS. */
  readonly subnet?: ClientSubnet | undefined;
}

/** Gets null if there is no answer. It may be called at once. */
type OnAnswer = (answer: Message | null) => void;
/** Gets an answer, or the reason why there is none. */
type OnOutcome = (outcome: Message | string) => void;

export interface Upstream {
  readonly breaker: Breaker;
  readonly status: () => UpstreamStatus;
  /** Unexpected RCODEs are turned into SERVFAIL. */
  ask(query: UpstreamQuery, done: OnAnswer): void;
  /**
   * Whether a received request carries this object's client cookie. If so, the upstream is this
   * server itself. The call records that, and `ask` then fails until a real answer arrives.
   */
  hasSent(request: Message): boolean;
}

/**
 * `now` is the clock of the circuit breaker. A line is logged when the breaker opens, and when it
 * closes again.
 */
export function createUpstream(
  server: ServerAddress,
  now: () => number,
  log: Record<"info" | "warn", (fields: Record<string, string>, text: string) => void>,
  open?: OpenSocket,
): Upstream {
  const breaker = createBreaker();
  const peer = { server, open };
  const upstream = printServer(server);
  let [answered, failed] = [0, 0];
  const ednsState: EdnsState = {
    clientCookie: new Uint8Array(randomBytes(CLIENT_COOKIE_SIZE)),
    serverCookie: null,
    plainUntil: Number.NEGATIVE_INFINITY,
  };
  // Set by `hasSent`: queries to this upstream come back to this server.
  let isLoop = false;
  let error: string | null = null;

  const noteOutcome = (received: Message | string): Message | null => {
    // A real answer ends the loop: another server may have taken over the address.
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
    // A different program may be running there when it answers again.
    ednsState.serverCookie = null;
    return null;
  };

  return {
    breaker,
    status: () => ({ upstream, state: breaker.state, answered, failed, error }),
    hasSent({ edns }) {
      const data = edns === null ? undefined : findCookie(edns);
      if (data === undefined || !startsWith(data, ednsState.clientCookie)) return false;
      isLoop = true;
      return true;
    },
    ask: (query, done) =>
      askWithFallback(peer, query, ednsState, now, (outcome) => done(noteOutcome(outcome))),
  };
}

interface Peer {
  readonly server: ServerAddress;
  readonly open: OpenSocket | undefined;
}

interface EdnsState {
  readonly clientCookie: Uint8Array;
  /** Null if it has sent none. */
  serverCookie: Uint8Array | null;
  /** Queries have no EDNS until this time. */
  plainUntil: number;
}

/**
 * Queries the server, and retries once with a new cookie, without EDNS or without the client subnet
 * if its RCODE calls for that.
 */
function askWithFallback(
  peer: Peer,
  query: UpstreamQuery,
  ednsState: EdnsState,
  now: () => number,
  done: OnOutcome,
): void {
  const isPlain = now() < ednsState.plainUntil;
  const onPlainOutcome: OnOutcome = (outcome) => {
    // If the error repeats, the question caused it, not EDNS.
    if (typeof outcome !== "string" && isUseful(outcome)) ednsState.plainUntil = now() + NO_EDNS_MS;
    done(outcome);
  };

  askOnce(peer, query, isPlain ? null : ednsState, (outcome) => {
    const rcode = typeof outcome === "string" ? null : outcome.rcode;
    // BADCOOKIE came with the new server cookie, which is stored by now.
    if (rcode === RCODE_BADCOOKIE) askOnce(peer, query, ednsState, done);
    else if (!isPlain && (rcode === Rcode.FORMERR || rcode === Rcode.NOTIMP))
      askOnce(peer, query, null, onPlainOutcome);
    else if (!isPlain && rcode === Rcode.REFUSED && query.subnet !== undefined)
      askOnce(peer, { ...query, subnet: undefined }, ednsState, done);
    else done(outcome);
  });
}

function isUseful({ rcode }: Message): boolean {
  return rcode === Rcode.NOERROR || rcode === Rcode.NXDOMAIN || rcode === Rcode.SERVFAIL;
}

/**
 * Sends one query over UDP, and over TCP if the reply is truncated. Without `ednsState` the query
 * has no EDNS.
 */
function askOnce(
  { server, open }: Peer,
  query: UpstreamQuery,
  ednsState: EdnsState | null,
  done: OnOutcome,
): void {
  const id = randomInt(0x1_0000);
  const { name, type, class: cls, dnssecOk, cd, subnet } = query;
  const edns = ednsState ? { dnssecOk, options: [buildCookieOption(ednsState)] } : undefined;
  const ecs = edns && subnet;
  const octets = composeQuery({ name, type, class: cls, id, cd, rd: true, edns, ecs });

  // Why the last reply was rejected. `accepts` sets either this or `answer`.
  let reason = "it did not answer";
  let answer: Message | null = null;
  const accepts = (reply: Uint8Array): boolean => {
    const message = readMessage(reply);
    const rejection = isMessage(message)
      ? (findReplyMismatch(message, id, query) ??
        findSubnetMismatch(message, subnet) ??
        acceptCookie(message, ednsState))
      : `malformed: ${message.error}`;
    if (rejection !== null) reason = rejection;
    else answer = message as Message;
    return rejection === null;
  };

  let isTruncated = false;
  const acceptsDatagram = ({ buffer, byteOffset, length }: Uint8Array): boolean => {
    // A plain array is quicker to slice than a Buffer.
    const reply = new Uint8Array(buffer, byteOffset, length);
    const head = readTruncatedHead(reply);
    // A truncated reply only triggers TCP, so it needs neither a cookie nor a question.
    const isBare = head?.qr === true && head.id === id && head.questions.length === 0;
    isTruncated = isBare || (head !== null && findReplyMismatch(head, id, query) === null);
    return isTruncated || accepts(reply);
  };

  const options = { accepts: acceptsDatagram, againMs: RESEND_MS, open };
  sendUdpQuery(server, octets, TIMEOUT_MS, options, () => {
    if (!isTruncated) return done(answer ?? reason);

    const remote = { id: "", addresses: [server], key: null, source: null, tls: null };
    const limits = { connectMs: TIMEOUT_MS, idleMs: TIMEOUT_MS, wholeMs: TIMEOUT_MS };
    void exchange({ remote, key: null }, octets, limits, accepts).then((failure) =>
      done(answer ?? failure?.reason ?? reason),
    );
  });
}

/** The client subnet of an answer, with its scope; null if it has none. */
export function subnetIn({ edns }: Message): ClientSubnet | null {
  const option = edns?.options.find(({ code }) => code === EdnsOption.ECS);
  return option === undefined ? null : readClientSubnet(option.data);
}

function findSubnetMismatch(answer: Message, asked: ClientSubnet | undefined): string | null {
  const received = asked === undefined ? null : subnetIn(answer);
  if (asked === undefined || received === null) return null;
  const isSame =
    received.family === asked.family &&
    received.source === asked.source &&
    startsWith(received.address, asked.address);
  return isSame ? null : "the answer is for another client subnet";
}

function buildCookieOption({ clientCookie, serverCookie }: EdnsState): EdnsOptionValue {
  const data = serverCookie === null ? clientCookie : concat([clientCookie, serverCookie]);
  return { code: EdnsOption.COOKIE, data };
}

/**
 * Checks the cookie of an answer and stores the server cookie; returns the reason to reject it, or
 * null. An answer without the client cookie is forged if the upstream supports cookies (RFC 7873
 * §5.3).
 */
function acceptCookie({ edns }: Message, ednsState: EdnsState | null): string | null {
  if (ednsState === null) return null;
  const data = edns === null ? undefined : findCookie(edns);
  if (data === undefined)
    return ednsState.serverCookie === null ? null : "the answer has no cookie";
  if (!startsWith(data, ednsState.clientCookie)) return "the answer has a wrong client cookie";
  if (data.length > CLIENT_COOKIE_SIZE) ednsState.serverCookie = data.slice(CLIENT_COOKIE_SIZE);
  return null;
}

function findCookie({ options }: Edns): Uint8Array | undefined {
  return options.find(({ code }) => code === EdnsOption.COOKIE)?.data;
}

function startsWith(data: Uint8Array, start: Uint8Array): boolean {
  return start.every((octet, i) => data[i] === octet);
}

/**
 * Queries the upstreams in turn until one answers, and moves on to the next after HEDGE_MS without
 * giving up on the slow one. SERVFAIL is returned only if no upstream has a better answer, and null
 * if none answers.
 */
export function askUpstreams(
  upstreams: readonly Upstream[],
  query: UpstreamQuery,
  done: OnAnswer,
): void {
  // `order` has the upstreams to try in turn. `trial` is one that had failed and is due for another
  // attempt; it is queried alongside the first.
  const { order, trial } = chooseUpstreams(upstreams, monotonicMs());
  let tried = 0;
  let running = 0;
  let isDone = false;
  let servfail: Message | null = null;

  const end: OnAnswer = (answer) => {
    if (isDone) return;
    isDone = true;
    done(answer);
  };
  const askNext = (): void => {
    if (isDone) return;
    if (tried < order.length) start(order[tried++]!);
    else if (running === 0) end(servfail);
  };
  const start = (upstream: Upstream): void => {
    running += 1;
    const hedge = tried < order.length ? setDeadline(HEDGE_MS, askNext) : null;
    upstream.ask(query, (answer) => {
      clearDeadline(hedge);
      running -= 1;
      if (answer?.rcode === Rcode.SERVFAIL) servfail = answer;
      else if (answer !== null) return end(answer);
      askNext();
    });
  };

  if (trial !== null) start(trial);
  askNext();
}

/** Works as `askUpstreams`, with a promise. */
export function firstAnswer(
  upstreams: readonly Upstream[],
  query: UpstreamQuery,
): Promise<Message | null> {
  return new Promise((resolve) => askUpstreams(upstreams, query, resolve));
}
