// SPDX-License-Identifier: Apache-2.0
/**
 * Lets the sites that share an anycast address query each other over HTTP, to learn how many are
 * announced.
 *
 * There is no other way to know: BGP gives a site only its best routes, and a query to the anycast
 * address reaches one site. An unreachable site counts as withdrawn, so the sites stay announced
 * during a network problem.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import { explainListenFailure } from "../../base/common/reason.ts";
import { readBody, sendRequest } from "../../base/system/http-client.ts";
import type { AnycastConfig } from "../../state/config/node/anycast.ts";

/**
 * Timeout of a request in milliseconds. It must fit into a site's turn to withdraw (N3 of
 * decide.ts).
 */
const WAIT_MS = 800;
/** Most octets of a reply. A valid one has about twenty. */
const REPLY_MAX = 256;

export interface Sites {
  /** Listens for the other sites, unless it does already. A failure is only logged. */
  listen(): Promise<void>;
  /** How many others are announced; infinite if this one decides alone. */
  countAnnounced(): Promise<number>;
  close(): void;
}

/**
 * This site's address may be assigned later, so a failure to listen does not stop the self-test.
 * The caller retries in every round.
 */
export function openSites(
  { sites }: Pick<AnycastConfig, "sites">,
  siteName: string,
  isAnnounced: () => boolean,
  logTrouble: (what: string, trouble: string | null) => void,
): Sites {
  const self = sites.find(({ name }) => name === siteName);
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
  // An error, such as a failed accept, only makes the other site count this one as withdrawn.
  server.on("error", () => {});

  const others = sites.filter((site) => site !== self);
  return {
    async listen() {
      if (server.listening) return;

      const listening = once(server.listen({ host: address, port }), "listening");
      const explain = (error: unknown): string => explainListenFailure(error, port);
      logTrouble("the port for the other sites", await listening.then(() => null, explain));
    },
    async countAnnounced() {
      const areAnnounced = await Promise.all(
        others.map((site) => isSiteAnnounced(site.address.address, site.address.port)),
      );
      return areAnnounced.filter(Boolean).length;
    },
    close() {
      server.close();
      server.closeAllConnections();
    },
  };
}

async function isSiteAnnounced(host: string, port: number): Promise<boolean> {
  try {
    const response = await sendRequest({ host, port, signal: AbortSignal.timeout(WAIT_MS) });
    return String(await readBody(response, REPLY_MAX)).trim() === '{"announced":true}';
  } catch {
    return false;
  }
}
