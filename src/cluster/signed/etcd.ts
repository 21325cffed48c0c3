// SPDX-License-Identifier: Apache-2.0
/**
 * Connects the servers of an etcd cluster for the transfer of signed zones and databases. These
 * servers normally have no connections to each other, and such data is too large for etcd. So a
 * server that lacks it connects to another one's port for followers.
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

  const dropLink = (server: string): void => {
    links.get(server)?.close();
    links.delete(server);
    troubles.delete(server);
  };

  return {
    statuses,
    close: () => links.keys().forEach(dropLink),
    async ask(server, question) {
      for (const linked of links.keys()) if (!statuses().has(linked)) dropLink(linked);

      const listen = statuses().get(server)?.listen;
      if (!publish || !listen) throw new Error(`${publish ? server : name} ${NEEDS}`);

      // A server that listens on all addresses is reached by its name, which its certificate is
      // for.
      const address = listen.every ? { ...listen, address: server } : listen;
      if (JSON.stringify(links.get(server)?.server) !== JSON.stringify({ name: server, address })) {
        dropLink(server);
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

/**
 * Answers other servers on the port for followers. Any request other than for bulk data only keeps
 * the connection open.
 */
export function asBulkPort(bulk: AskBulk, has: OtherServers["has"]): OtherServers {
  return {
    has,
    async answer(request) {
      const question = request as { readonly kind: string };
      return isBulkQuestion(question) ? bulk(question) : true;
    },
  };
}
