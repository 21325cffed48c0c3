// SPDX-License-Identifier: Apache-2.0
/**
 * The responses of DNS over HTTPS (RFC 8484), for http1.ts and http2.ts. The body of a request is a
 * DNS message, and that of the response its answer. Errors have no body.
 *
 * Queries for forwarded zones go to the transfer thread, and their response waits for it. Transfers
 * are refused, because they are more than one message (RFC 8484 §1). So are NOTIFY and UPDATE, which
 * servers do not send over HTTP.
 */
import type { Readable } from "node:stream";
import { COUNTER_HTTPS_REFUSED } from "../../src/base/layout/gen/counters.ts";
import { HEADER_SIZE, TCP_SIZE_MAX } from "../../src/base/layout/limits.ts";
import { nameSize } from "../../src/dns/protocol/names.ts";
import {
  DNS_MESSAGE_TYPE,
  type HttpHead,
  readHttpsQueryBody,
} from "../../src/runtime/dataplane/stream/https-query.ts";
import { TYPE_AXFR, TYPE_IXFR } from "../../src/serving/answer/codes.ts";
import { computeFreshnessSecs } from "../../src/serving/answer/freshness.ts";
import type { DnsContext } from "./dns.ts";
import type { Connection } from "./tracked-connection.ts";

const NOTHING = new Uint8Array(0);
const UNAVAILABLE: Reply = { status: 503, headers: {}, body: NOTHING };

export interface Reply {
  readonly status: number;
  readonly headers: Record<string, string | number>;
  readonly body: Uint8Array;
}

/**
 * Calls `onComplete` once: at once if the request needs no body, and else when the body has arrived
 * or is too large. An `HttpHead` is a DNS "message", a request that is "refused" with a status, or
 * "body" if the message is still to come.
 */
export function awaitRequestBody(
  request: Readable,
  head: HttpHead,
  onComplete: (head: HttpHead) => void,
): void {
  if (head.kind !== "body") {
    onComplete(head);
    return;
  }

  const chunks: Buffer[] = [];
  let size = 0;
  request.on("data", (chunk: Buffer) => {
    size += chunk.length;
    if (size <= TCP_SIZE_MAX) chunks.push(chunk);
    else if (size - chunk.length <= TCP_SIZE_MAX) onComplete({ kind: "refused", status: 413 });
  });
  request.on("end", () => {
    if (size <= TCP_SIZE_MAX) onComplete(readHttpsQueryBody(Buffer.concat(chunks)));
  });
}

/**
 * Answers one request and accounts for its time. A client that has used up its processor time is
 * dismissed.
 */
export function respondToHttpsRequest(
  context: DnsContext,
  connection: Connection,
  head: HttpHead,
  send: (reply: Reply) => void,
): void {
  if (!context.time.may(connection)) {
    context.connections.dismiss(connection);
    // It stays open for the answers that are under way.
    if (connection.open) send({ status: 429, headers: {}, body: NOTHING });
    return;
  }

  const since = context.time.begin();
  replyTo(context, connection, head, (reply) => {
    send(reply);
    if (reply.status === 200) context.answered(1, since);
  });
  context.time.end(connection, since);
}

/** Calls `send` once: at once, or when the transfer thread has answered. */
function replyTo(
  context: DnsContext,
  connection: Connection,
  head: HttpHead,
  send: (reply: Reply) => void,
): void {
  const { answerer, connections, count } = context;
  if (head.kind !== "message") {
    count(COUNTER_HTTPS_REFUSED);
    const status = head.kind === "refused" ? head.status : 400;
    send({ status, headers: status === 405 ? { allow: "GET, POST" } : {}, body: NOTHING });
    return;
  }

  connections.touch(connection);
  answerer.begin();
  const answer = answerer.answer(connection, head.octets, 0, head.octets.length);
  answerer.end();

  // A "slow" message needs the transfer thread. An answer is copied, because its buffer is reused.
  // A message that gets no answer is a bad request.
  if (answerer.isSlow()) replyToSlow(context, connection, send);
  else if (answer !== null) send(buildDnsReply(Buffer.from(answer)));
  else {
    count(COUNTER_HTTPS_REFUSED);
    send({ status: 400, headers: {}, body: NOTHING });
  }
}

/** Passes the answerer's last message to the transfer thread, or refuses it. */
export function replyToSlow(
  context: DnsContext,
  connection: Connection,
  send: (reply: Reply) => void,
): void {
  const { answerer } = context;
  if (isQuery(answerer.question().octets) && handOver(context, connection, send)) return;
  send(buildDnsReply(Buffer.from(answerer.refuse())));
}

function buildDnsReply(body: Uint8Array): Reply {
  const headers = {
    "content-type": DNS_MESSAGE_TYPE,
    "cache-control": `max-age=${computeFreshnessSecs(body)}`,
  };
  return { status: 200, headers, body };
}

/** Passes the query to the transfer thread, and returns whether it was accepted. */
function handOver(
  { answerer, connections, slow }: DnsContext,
  connection: Connection,
  send: (reply: Reply) => void,
): boolean {
  const finish = (reply: Reply): void => {
    connection.inFlight -= 1;
    connections.touch(connection);
    send(reply);
  };

  const id = slow.ask(answerer.question(), {
    reply: (octets, _last, written) => {
      finish(octets.length === 0 ? UNAVAILABLE : buildDnsReply(octets));
      written();
    },
    lost: () => finish(UNAVAILABLE),
  });
  // The id 0 means that the request was not accepted.
  if (id !== 0) connection.inFlight += 1;
  return id !== 0;
}

/** Whether a request is an ordinary query, with one message as its answer. */
function isQuery(octets: Uint8Array): boolean {
  const typeAt = HEADER_SIZE + nameSize(octets, HEADER_SIZE, octets.length);
  const type = (octets[typeAt]! << 8) | octets[typeAt + 1]!;
  // 0x78 masks the opcode, and 0 is QUERY.
  return (octets[2]! & 0x78) === 0 && type !== TYPE_AXFR && type !== TYPE_IXFR;
}
