// SPDX-License-Identifier: Apache-2.0
/**
 * Lets the sites of one anycast address ask each other whether they are announced.
 *
 * Nothing else shows it: BGP gives a site only the routes that are best for it, and a query to the
 * anycast address reaches one site. A site that cannot be asked counts as withdrawn. So after a
 * network problem the sites stay announced.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import { explainListenFailure } from "../../base/common/reason.ts";
import { readBody, sendRequest } from "../../runtime/net/http-client.ts";
import type { AnycastConfig } from "../../state/config/node/anycast.ts";

/** Milliseconds. It is part of a turn (N3 of decide.ts). */
const WAIT_MS = 800;
/** Octets of a reply; the right one has twenty. */
const REPLY_MAX = 256;

export interface Sites {
  /** Listens for the other sites, unless it does already. A failure is only logged. */
  listen(): Promise<void>;
  /** How many others are announced; infinite if this one decides alone. */
  countAnnounced(): Promise<number>;
  close(): void;
}

/** The own address may come later. Until then the server is tested all the same. */
export function openSites(
  { sites }: Pick<AnycastConfig, "sites">,
  own: string,
  isAnnounced: () => boolean,
  note: (what: string, trouble: string | null) => void,
): Sites {
  const self = sites.find(({ name }) => name === own);
  if (self === undefined) {
    return {
      listen: async () => {},
      countAnnounced: async () => Number.POSITIVE_INFINITY,
      close: () => {},
    };
  }
  const server = createServer({ requestTimeout: WAIT_MS, headersTimeout: WAIT_MS }, (_, reply) => {
    reply.setHeader("content-type", "application/json");
    reply.end(`${JSON.stringify({ announced: isAnnounced() })}\n`);
  });
  const { address, port } = self.address;
  // Such as a connection that cannot be accepted: that site counts this one as withdrawn.
  server.on("error", () => {});
  const others = sites.filter((one) => one !== self);
  return {
    async listen() {
      if (server.listening) return;
      const listening = once(server.listen({ host: address, port }), "listening");
      const explain = (error: unknown): string => explainListenFailure(error, port);
      note("the port for the other sites", await listening.then(() => null, explain));
    },
    async countAnnounced() {
      const found = await Promise.all(
        others.map((one) => ask(one.address.address, one.address.port)),
      );
      return found.filter(Boolean).length;
    },
    close() {
      server.close();
      server.closeAllConnections();
    },
  };
}

async function ask(host: string, port: number): Promise<boolean> {
  try {
    const response = await sendRequest({ host, port, signal: AbortSignal.timeout(WAIT_MS) });
    return String(await readBody(response, REPLY_MAX)).trim() === '{"announced":true}';
  } catch {
    return false;
  }
}
