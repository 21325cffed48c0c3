// SPDX-License-Identifier: Apache-2.0
/**
 * Servers of one etcd have no connections to each other, and signed zones and databases are too large for
 * etcd. So a server that lacks them calls another one at its port for followers.
 */
import type { EtcdCluster } from "../../state/config/node/cluster.ts";
import { createIdentity, type OtherServers } from "../publish/follower-port.ts";
import { createLink, type Link } from "../raft/link.ts";
import { type AskBulk, isBulkQuestion } from "../thread/bulk.ts";
import type { ServerStatus } from "../thread/status.ts";
import type { Signers } from "./thread.ts";

const NEEDS = "needs listen, certificate, key and ca in node.cluster";

export function createEtcdSigners(
  name: string,
  { publish }: Pick<EtcdCluster, "publish">,
  statuses: () => ReadonlyMap<string, Pick<ServerStatus, "report" | "listen">>,
): Signers & { close(): void } {
  const links = new Map<string, Link>();
  const troubles = new Map<string, string>();
  const drop = (server: string): void => {
    links.get(server)?.close();
    links.delete(server);
    troubles.delete(server);
  };
  return {
    statuses,
    close: () => links.keys().forEach(drop),
    async ask(server, question) {
      for (const one of links.keys()) if (!statuses().has(one)) drop(one);
      const listen = statuses().get(server)?.listen;
      if (!publish || !listen) throw new Error(`${publish ? server : name} ${NEEDS}`);
      // Its certificate is for its name.
      const address = listen.every ? { ...listen, address: server } : listen;
      if (JSON.stringify(links.get(server)?.server) !== JSON.stringify({ name: server, address })) {
        drop(server);
        const link = createLink(
          { name: server, address },
          {
            name,
            statusQuestion: { kind: "status" },
            context: createIdentity(publish.files),
            onTrouble: (_, text) => void troubles.set(server, `: ${text}`),
            onStatus: (_, status) => void (status === null || troubles.delete(server)),
            onRefused() {},
          },
        );
        links.set(server, link);
      }
      return links
        .get(server)!
        .ask(question)
        .catch((error: Error) => {
          throw new Error(error.message + (troubles.get(server) ?? ""));
        });
    },
  };
}

/** Other questions only keep the connection open. */
export function asBulkPort(bulk: AskBulk, has: OtherServers["has"]): OtherServers {
  return {
    has,
    async answer(sent) {
      const question = sent as { readonly kind: string };
      return isBulkQuestion(question) ? bulk(question) : true;
    },
  };
}
