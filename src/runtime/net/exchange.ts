// SPDX-License-Identifier: Apache-2.0
/**
 * Sends one query to another name server over TCP or TLS, and receives the messages of its answer.
 * It reuses a pooled ("kept") connection if there is one (connections.ts). The addresses of the
 * server are tried in order until one answers.
 *
 * Invariants
 *   always ends   A promise always ends: there is a deadline between two messages, and one for all of
 *                 them. It rejects only with what a callback has thrown.
 *   signed        If a key is configured, answers without its signature are rejected (RFC 8945).
 *   reuse is free A server may close a connection at any time (RFC 7766 §6.2.4). If a kept one ends, stays
 *                 silent or has a message of an earlier query, the query is repeated on a new one.
 *   clean start   A connection is kept only after the last message of an answer, or after an error code.
 */

import { get16 } from "../../dns/protocol/sink.ts";
import { createVerifier, signRequest, type TsigKey } from "../../dns/protocol/tsig.ts";
import { createFramer, pushChunk } from "../../serving/answer/stream.ts";
import type { Remote } from "../../steering/resource/types.ts";
import {
  buildConnectionRoute,
  type Connection,
  disableConnectionReuse,
  openServerConnection,
  poolConnection,
  resetConnection,
  takePooledConnection,
} from "./connections.ts";
import { tsigCrypto } from "./tsig.ts";

export interface ZoneServer {
  readonly remote: Remote;
  /** Null for none. */
  readonly key: TsigKey | null;
  /** Ends the query, and closes its connection. */
  readonly signal?: AbortSignal;
  /** No kept connection is used. */
  readonly needsNewConnection?: boolean;
}

export interface Deadlines {
  /** To open a connection. It also limits the wait for the first message on a kept connection. */
  readonly connectMs: number;
  /** Between two messages. */
  readonly idleMs: number;
  /** From the query to the last message. */
  readonly wholeMs: number;
}

/**
 * Returns true after the last message, false if more are expected, or "unwanted" to stop although
 * more may follow.
 */
export type OnMessage = (octets: Uint8Array) => boolean | "unwanted";

export interface ExchangeFailure {
  /**
   * `cut-short`: a reused connection ended in the middle of an answer. A retry on a new one may
   * succeed, but it is left to the caller, which must first drop the messages received.
   */
  readonly kind: "cut-short" | "closed" | "silent" | "other";
  readonly reason: string;
}

const failed = (reason: string): ExchangeFailure => ({ kind: "other", reason });

const CUT_SHORT: ExchangeFailure = {
  kind: "cut-short",
  reason: "the server closed a reused connection",
};
const CLOSED: ExchangeFailure = { kind: "closed", reason: "the server closed the connection" };
const SILENT: ExchangeFailure = { kind: "silent", reason: "the answer timed out" };
const STRAY = failed("the answer is for another query");
const CANCELLED = failed("the request was cancelled");

interface Request {
  readonly server: ZoneServer;
  readonly query: Uint8Array;
  readonly deadlines: Deadlines;
  readonly onMessage: OnMessage;
}

interface Outcome {
  /** Null after the last message. */
  readonly failure: ExchangeFailure | null;
  /** From the query to the first message of its answer; null without one. */
  readonly waitedMs: number | null;
}

/**
 * Sends a query, and passes each message of the answer to `onMessage` until that reports the end.
 * Resolves to null on success, or else to the failure.
 */
export async function exchange(
  server: ZoneServer,
  query: Uint8Array,
  deadlines: Deadlines,
  onMessage: OnMessage,
): Promise<ExchangeFailure | null> {
  const { remote, signal } = server;
  const request = { server, query, deadlines, onMessage };
  const reasons: string[] = [];

  for (const address of remote.addresses) {
    if (signal?.aborted) return CANCELLED;
    const route = buildConnectionRoute(remote, address);
    if (typeof route === "string") return failed(`${address.host}: ${route}`);

    // Try a pooled connection first. If it delivers any of the answer (`waitedMs` is set), its
    // outcome is final. Otherwise a new connection is opened.
    const pooledConnection = server.needsNewConnection
      ? null
      : takePooledConnection(route, get16(query, 0));
    const pooledOutcome =
      pooledConnection && (await queryOnConnection(pooledConnection, request, true));
    if (pooledOutcome !== null && pooledOutcome.waitedMs !== null) {
      return pooledOutcome.failure?.kind === "closed" ? CUT_SHORT : pooledOutcome.failure;
    }

    if (signal?.aborted) return CANCELLED;
    const opened = await openServerConnection(route, deadlines.connectMs, signal);
    if (typeof opened === "string") {
      reasons.push(`${address.host}: ${opened}`);
      continue;
    }

    const { failure, waitedMs } = await queryOnConnection(opened, request, false);
    // A server that is silent on a reused connection, but quick on a new one, takes one query per
    // connection.
    const isPrompt = waitedMs !== null && waitedMs < deadlines.connectMs;
    if (pooledOutcome?.failure?.kind === "silent" && isPrompt) disableConnectionReuse(route);

    // Once the caller has a part of an answer, no other address may add to it.
    const isOnlyAddress = remote.addresses.length === 1;
    if (failure === null || waitedMs !== null || isOnlyAddress) return failure;
    reasons.push(`${address.host}: ${failure.reason}`);
  }
  return failed(reasons.join("; "));
}

/**
 * Runs the query on one connection, and afterwards pools or resets the connection. `isKept` means
 * that it came from the pool.
 */
function queryOnConnection(
  connection: Connection,
  request: Request,
  isKept: boolean,
): Promise<Outcome> {
  const { server, query, deadlines, onMessage } = request;
  const { key, signal } = server;
  const { connectMs, idleMs, wholeMs } = deadlines;
  const { stream } = connection;
  const id = get16(query, 0);
  const signed = key === null ? null : signRequest(query, key, nowSecs(), tsigCrypto);
  const verifier = key === null ? null : createVerifier(key, signed!.mac, tsigCrypto);
  const framer = createFramer();
  const sentAt = performance.now();

  return new Promise((resolve, reject) => {
    let waitedMs: number | null = null;
    const finish = (failure: ExchangeFailure | null, isClean = false): void => {
      clearTimeout(timer);
      clearTimeout(totalTimer);
      stream.off("data", onData).off("close", onClose);
      signal?.removeEventListener("abort", onAbort);
      if (isClean) poolConnection(connection, id);
      else resetConnection(connection);
      resolve({ failure, waitedMs });
    };

    /**
     * Verifies and delivers one message. Returns null while more are expected. `isClean` means that
     * the connection can be reused.
     */
    const handleMessage = (
      message: Uint8Array,
    ): { failure: ExchangeFailure | null; isClean: boolean } | null => {
      const isOurs = get16(message, 0) === id;
      // The first message. On a kept connection, one with another id is left over from an earlier
      // query.
      if (waitedMs === null) {
        if (isKept && !isOurs) return { failure: STRAY, isClean: false };
        waitedMs = performance.now() - sentAt;
        clearTimeout(timer);
        timer = setTimeout(finish, idleMs, SILENT);
      } else timer.refresh();

      // An error code (the RCODE in header octet 3) ends every answer (RFC 5936 §2.2), and may lack
      // a signature.
      const isError = isOurs && (message[3]! & 0x0f) !== 0;
      const check = verifier?.check(message, nowSecs());
      if (check?.good === false) return { failure: failed(check.reason), isClean: isError };

      const verdict = onMessage(message);
      if (verdict === false) return null;
      // Messages in the middle of a transfer may be unsigned, but the last one may not.
      const failure =
        verifier?.mayEnd() === false ? failed("the last message is not signed") : null;
      return { failure, isClean: isError || (isOurs && verdict === true) };
    };

    const onData = (chunk: Uint8Array): void => {
      let result = null as ReturnType<typeof handleMessage>;
      try {
        // The framer splits the stream into messages, and stops when the callback returns false.
        // Octets after the last message make the connection unfit for reuse.
        const consumed = pushChunk(framer, chunk, (buffer, offset, size) => {
          // Copy it, so that the next chunk cannot overwrite what the caller keeps.
          result = handleMessage(buffer.slice(offset, offset + size));
          return result === null;
        });
        if (consumed < 0) finish(failed("the message is shorter than a header"));
        else if (result !== null)
          finish(result.failure, result.isClean && consumed === chunk.length);
      } catch (error) {
        // An exception that escaped from this listener would end the thread.
        reject(error);
        finish(null);
      }
    };

    const onClose = (): void => finish(CLOSED);
    const onAbort = (): void => finish(CANCELLED);
    let timer = setTimeout(finish, isKept ? Math.min(connectMs, idleMs) : idleMs, SILENT);
    const totalTimer = setTimeout(
      finish,
      wholeMs,
      failed(`the transfer did not end within ${wholeMs} ms`),
    );

    signal?.addEventListener("abort", onAbort);
    stream.on("data", onData).on("close", onClose);
    const octets = signed?.octets ?? query;
    // On a stream, two octets of length precede the message.
    stream.write(Buffer.concat([Uint8Array.of(octets.length >> 8, octets.length & 0xff), octets]));
  });
}

const nowSecs = (): number => Math.floor(Date.now() / 1000);
