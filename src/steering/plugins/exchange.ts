// SPDX-License-Identifier: Apache-2.0
/**
 * For probes with a single request and reply: sends octets to a target and passes on the reply,
 * over TCP or UDP. Each attempt has its own socket. Both functions return a function that closes
 * it.
 *
 * A failure's reason never quotes the reply, because all readers of the API see it, and a service
 * may echo a password.
 */
import type { ProbeSettings, ProbeTarget } from "../health/types.ts";
import { openConnection } from "./connect.ts";
import type { ProbeTools, Settle } from "./probe.ts";

/** Octets that are read from a connection: the longest DNS message with its length. */
export const ANSWER_SIZE_MAX = 65_537;

/**
 * `take` gets all octets received so far, and settles the attempt once they suffice. `wanted` names
 * the expected reply in the reason of a failure.
 */
export function exchangeOverStream(
  target: ProbeTarget,
  tools: ProbeTools,
  settle: Settle,
  { request, wanted }: { readonly request: Uint8Array; readonly wanted: string },
  take: (answer: Buffer) => void,
): () => void {
  return openConnection(target, null, tools, settle, ({ socket }) => {
    let answer = Buffer.alloc(0);
    settle.asked({ reused: false });
    if (request.length > 0) socket.write(request);

    socket.on("data", (chunk: Buffer) => {
      answer = Buffer.concat([answer, chunk.subarray(0, ANSWER_SIZE_MAX - answer.length)]);
      take(answer);
      if (answer.length === ANSWER_SIZE_MAX)
        settle.failed(`the first 64 KiB do not contain ${wanted}`);
    });
    socket.on("end", () => {
      settle.failed(`the connection was closed after ${answer.length} bytes, without ${wanted}`);
    });
    settle.awaits(() => (answer.length === 0 ? null : `${answer.length} bytes without ${wanted}`));
  });
}

/**
 * The socket is connected, so that only the target's datagrams arrive, and a closed port fails at
 * once.
 */
export function exchangeDatagrams(
  { address, port, family }: ProbeTarget,
  settle: Settle,
  request: Uint8Array,
  take: (answer: Buffer) => void,
): () => void {
  // The module is loaded only when the first such probe runs.
  const socket = process.getBuiltinModule("node:dgram").createSocket(`udp${family}`);
  let isOpen = true;

  socket.on("error", settle.broken).on("message", take);
  socket.once("connect", () => {
    if (!isOpen) return;
    settle.asked({ reused: false });
    socket.send(request, (error) => error && settle.broken(error));
  });

  socket.connect(port, address);
  return () => {
    if (isOpen) socket.close();
    isOpen = false;
  };
}

/** Returns the octets of `send`, and those that the reply must contain. Each may be empty. */
export function readProbeDialogue({ sendHex = "", expectHex, expect }: ProbeSettings) {
  const expected = expectHex === undefined ? Buffer.from(expect) : Buffer.from(expectHex, "hex");
  return { request: Buffer.from(sendHex, "hex"), expected };
}
