// SPDX-License-Identifier: Apache-2.0
/**
 * Forwards DNS UPDATE messages from a follower to its cluster (passed.ts). This part runs in the
 * transfer thread. On a follower it sends the update to the cluster thread; on a server of the
 * cluster it hands an arrived update to the usual UPDATE handler.
 */
import { addressFromText } from "../../base/common/address.ts";
import { TRANSPORT_TLS } from "../../base/layout/gen/enums.ts";
import { TCP_SIZE_MAX } from "../../base/layout/limits.ts";
import { Opcode } from "../../dns/protocol/iana.ts";
import { isMessage, readMessage } from "../../dns/protocol/message.ts";
import type { SlowHandler } from "../../runtime/threads/transfer/slow-jobs.ts";
import { type Arrived, openPassedLine, type PassedUpdate } from "./passed.ts";

/** Forwards an UPDATE, and returns the signed reply of the cluster; null if there is none. */
export type PassUpdate = (octets: Uint8Array) => Promise<Uint8Array | null>;

/** `handle` processes the updates that followers forward to this server. */
export function openPassedUpdates(stateFolder: string, handle: SlowHandler): PassUpdate {
  const line = openPassedLine<PassedUpdate>(stateFolder, "update", (update) =>
    answerForwardedUpdate(handle, update),
  );
  return async (octets) => {
    const reply = await line.ask({ kind: "update", octets: octets.slice() }).catch(() => null);
    return reply instanceof Uint8Array ? new Uint8Array(reply) : null;
  };
}

async function answerForwardedUpdate(
  handle: SlowHandler,
  { octets, from, follower }: Arrived<PassedUpdate>,
): Promise<Uint8Array | null> {
  const isWithinLimit = octets instanceof Uint8Array && octets.length <= TCP_SIZE_MAX;
  const message = isWithinLimit ? readMessage(octets) : null;
  const address = addressFromText(from.replace(/^::ffff:(?=.*\.)/, ""));
  // Accept nothing but UPDATE, because the same handler would also serve zone transfers.
  if (message === null || !isMessage(message) || message.opcode !== Opcode.UPDATE || !address)
    throw new Error("the forwarded message is not a DNS UPDATE");

  const client = new Uint8Array(16);
  client.set(address);
  const source = { client, family: address.length === 4 ? 4 : 6, port: 0 };

  let reply: Uint8Array | null = null;
  await handle({
    request: {
      kind: "request",
      id: 0,
      octets: octets.slice(),
      ...source,
      transport: TRANSPORT_TLS,
    },
    follower,
    isGone: () => false,
    async send(response) {
      reply = response;
      return true;
    },
  });
  return reply;
}
