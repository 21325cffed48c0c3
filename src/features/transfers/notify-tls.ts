// SPDX-License-Identifier: Apache-2.0
/**
 * Sends NOTIFY over TLS, on the connections that transfers use too (src/runtime/net/connections.ts).
 *
 * It only carries messages: notifier.ts signs them, checks the answers, and repeats them as it does over UDP.
 * A start announces all zones at once, so the messages for one server share a few connections.
 */
import { exchange } from "../../runtime/net/exchange.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import { NOTIFY_WAIT_MS } from "../../serving/transfer/notify.ts";
import type { ServerAddress } from "../../steering/resource/server-address.ts";
import type { Remote } from "../../steering/resource/types.ts";

/**
 * The most connections to one server. They carry the 64 messages in flight before the first retry,
 * at round trips of up to 375 ms.
 */
const CONNECTIONS_MAX = 8;
const DEADLINES = { connectMs: NOTIFY_WAIT_MS, idleMs: NOTIFY_WAIT_MS, wholeMs: NOTIFY_WAIT_MS };

export interface TlsNotify {
  readonly remote: Remote;
  readonly address: ServerAddress;
  readonly octets: Uint8Array;
  /** False once a repeat or a newer serial has replaced it. */
  readonly isWanted: () => boolean;
}

interface Queue {
  readonly waiting: Set<TlsNotify>;
  /** The number of running `sendWaiting` loops. Each sends one message at a time. */
  senders: number;
  /** The reason of the last failure, so that it is logged once and not for each zone. */
  lastFailure: string | null;
}

/** Port 53 never has TLS (RFC 7858 §3.1), so a remote is notified there over UDP. */
export function isNotifiedOverTls({ tls }: Remote, { port }: ServerAddress): boolean {
  return tls !== null && port !== 53;
}

/** Returns the function that sends one message. */
export function createTlsSender(
  log: TransferContext["log"],
  onAnswer: (octets: Uint8Array, host: string, port: number) => void,
): (notify: TlsNotify) => void {
  /** By the id of the remote. */
  const queues = new Map<string, Queue>();

  const send = async (queue: Queue, { remote, address, octets }: TlsNotify): Promise<void> => {
    const server = { remote: { ...remote, addresses: [address] }, key: null };
    const failure = await exchange(server, octets, DEADLINES, (answer) => {
      onAnswer(answer, address.host, address.port);
      return true;
    });

    const reason = failure?.reason ?? null;
    if (reason !== null && reason !== queue.lastFailure)
      log.warn({ remote: remote.id, reason }, "NOTIFY over TLS failed");
    queue.lastFailure = reason;
  };

  const sendWaiting = async (queue: Queue): Promise<void> => {
    queue.senders += 1;
    try {
      for (const notify of queue.waiting) {
        queue.waiting.delete(notify);
        if (notify.isWanted()) await send(queue, notify);
      }
    } finally {
      queue.senders -= 1;
    }
  };

  return (notify) => {
    const { id } = notify.remote;
    const queue = queues.get(id) ?? { waiting: new Set(), senders: 0, lastFailure: null };
    queues.set(id, queue);

    queue.waiting.add(notify);
    if (queue.senders < CONNECTIONS_MAX) void sendWaiting(queue);
  };
}
