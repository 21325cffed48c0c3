// SPDX-License-Identifier: Apache-2.0
/** The cluster as other services of the control thread see it. src/features/cluster/service.ts implements it. */

import type { ControlView, ServiceKey } from "../runtime/http/view.ts";
import type { Survey, SurveyQuestion } from "../state/documents/survey.ts";
import type { ClusterQuestion, ClusterReply } from "../state/revision/documents.ts";
import type { VaultQuestion } from "./keys/vault.ts";

/** `leader`: also a single server. `alone`: it does not get the changes of its cluster at the moment. */
export type Standing = "leader" | "member" | "follower" | "alone";

/** A server without a cluster has one too. */
export interface Cluster {
  /** Also `alone` if the store lacks changes and has not advanced since the last call. */
  standing(): Standing;
  /** The same without regard to a store that lags, so it may be asked at any rate. */
  role(): Standing;
  /** Asks the cluster thread; "unreachable" without a cluster. */
  ask(question: ClusterQuestion | VaultQuestion): Promise<ClusterReply>;
  /** Asks all servers and followers. Null without a cluster. */
  survey(question: SurveyQuestion): Promise<Survey> | null;
  /** The voters and followers that were last seen with a release before 0.4.0. */
  earlierServers(): Promise<readonly string[]>;
  /** A new server has its first revision, and does not serve the store yet. */
  awaitsFirstRows(): boolean;
}

const CLUSTER: ServiceKey<Cluster> = { name: "cluster" };

/** A service that stands before "cluster" in src/features/index.ts must not call this during its creation. */
export function getCluster(services: Pick<ControlView, "get">): Cluster {
  return services.get(CLUSTER);
}
