// SPDX-License-Identifier: Apache-2.0
/**
 * The interface through which other services of the control thread use the cluster: the role of
 * this server, requests to the cluster thread, and surveys of all servers.
 * src/features/cluster/service.ts implements it.
 */

import type { ControlView, ServiceKey } from "../runtime/http/view.ts";
import type { Survey, SurveyQuestion } from "../state/documents/survey.ts";
import type { ClusterQuestion, ClusterReply } from "../state/revision/documents.ts";
import type { VaultQuestion } from "./keys/vault.ts";

/**
 * The role of this server. A single server counts as `leader`. A `member` is any other server of
 * the cluster, and a `follower` receives its changes without belonging to it. `alone` means that
 * the server currently receives no changes from its cluster.
 */
export type ClusterRole = "leader" | "member" | "follower" | "alone";

/** A server without a cluster also has this service. */
export interface Cluster {
  /**
   * Like `role`, but also `alone` if the store lacks changes and has not advanced since the last
   * call.
   */
  effectiveRole(): ClusterRole;
  /**
   * The role, whether or not the store lags. It keeps no state, so it may be called at any rate.
   */
  role(): ClusterRole;
  /** Asks the cluster thread; "unreachable" without a cluster. */
  ask(question: ClusterQuestion | VaultQuestion): Promise<ClusterReply>;
  /** Asks all servers and followers. Null without a cluster. */
  survey(question: SurveyQuestion): Promise<Survey> | null;
  /** True while a new server has its first revision but does not serve the store yet. */
  awaitsFirstRows(): boolean;
}

export const NO_CLUSTER: ClusterReply = {
  kind: "unreachable",
  detail: "this server has no cluster",
  hasNoCluster: true,
};

const SINGLE_SERVER: Cluster = {
  effectiveRole: () => "leader",
  role: () => "leader",
  ask: async () => NO_CLUSTER,
  survey: () => null,
  awaitsFirstRows: () => false,
};

const CLUSTER: ServiceKey<Cluster> = { name: "cluster", standIn: SINGLE_SERVER };

/**
 * A service that is listed before "cluster" in src/features/index.ts must not call this during its
 * creation.
 */
export function getCluster(services: Pick<ControlView, "get">): Cluster {
  return services.get(CLUSTER);
}
