// SPDX-License-Identifier: Apache-2.0
/**
 * The view Cluster, with the tabs Servers, History and Rollout. A server without a cluster shows
 * only its own status.
 */
import { apiCall } from "../../../base/common/api.ts";
import { href, useQuery } from "../data/address.ts";
import { useCaller } from "../data/caller.ts";
import { useDocument } from "../data/documents.ts";
import { Tabs, View } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { useCursor } from "../parts/table.tsx";
import { History, RevisionPage } from "./history.tsx";
import { Rollout } from "./rollout.tsx";
import { FOLLOWERS_PER_PAGE, Servers } from "./servers.tsx";
import { ThisServer } from "./this-server.tsx";

const POLL_INTERVAL_MS = 3000;

const TABS = [
  { title: "Servers", href: href(["cluster"]) },
  { title: "History", href: href(["cluster", "history"]) },
  { title: "Rollout", href: href(["cluster", "rollout"]) },
];

export function Cluster({ parts: [tab, number] }: { parts: readonly string[] }) {
  const current = tab === "history" ? "History" : tab === "rollout" ? "Rollout" : "Servers";
  const [typed] = useQuery("find");
  const find = current === "Servers" ? typed : "";
  const { cursor, pager } = useCursor(find);
  const call = apiCall("getFleet", { query: { find, cursor, limit: FOLLOWERS_PER_PAGE } });
  const { inCluster } = useCaller();
  const fleet = useDocument(inCluster ? call : null, POLL_INTERVAL_MS);

  if (!inCluster) {
    return (
      <View title="Cluster">
        <p class="soft">
          This server works alone. With <code>node.cluster</code> several servers share one
          configuration, with a history of revisions, rollbacks and rollouts in stages.
        </p>
        <ThisServer />
      </View>
    );
  }

  if (tab === "history" && number !== undefined) {
    return <RevisionPage key={number} number={number} cluster={fleet.data} />;
  }
  return (
    <View title="Cluster">
      {fleet.data && <Tabs label="Cluster" tabs={TABS} current={current} />}
      <Await of={fleet}>
        {(cluster) => {
          if (current === "History") return <History cluster={cluster} />;
          if (current === "Rollout") return <Rollout cluster={cluster} />;
          return <Servers cluster={cluster} pager={pager(cluster.followers?.next ?? "")} />;
        }}
      </Await>
      {(fleet.data ? current === "Servers" : fleet.error !== null) && <ThisServer />}
    </View>
  );
}
