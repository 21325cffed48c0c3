// SPDX-License-Identifier: Apache-2.0
/**
 * The service that lists current troubles. It loads and starts the watch (watch.ts) some seconds
 * after the start, or at the first request.
 */

import { reasonOf } from "../../base/common/reason.ts";
import { getCluster } from "../../cluster/access.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import type { TroublesDocument } from "./schemas.ts";
import type { Watch } from "./watch.ts";

export interface TroubleService extends Service {
  /** Lists this server's troubles. `mayRead` limits them to some zones. */
  list(mayRead: ((zone: string) => boolean) | null): Promise<TroublesDocument>;
  listCluster(): Promise<TroublesDocument>;
}

/** The delay leaves the processor to the start of the server. */
const OPEN_AFTER_MS = 5000;

export const service = defineService("troubles", (host): TroubleService => {
  const openAt = host.now() + OPEN_AFTER_MS;
  let watch: Watch | null = null;
  let opening: Promise<Watch> | null = null;

  const open = (): Promise<Watch> =>
    (opening ??= import("./watch.ts").then(({ createWatch }) => (watch = createWatch(host))));
  const list: TroubleService["list"] = async (mayRead) => (await open()).list(mayRead);
  const buildSurveyPart = async () =>
    (await import("./cluster.ts")).troublesToSurveyPart(await list(null));

  return {
    tick() {
      watch?.tick();
      if (opening !== null || host.now() < openAt) return;
      open().catch((error) =>
        host.log.error({ reason: reasonOf(error) }, "troubles are not watched"),
      );
    },
    onTransition: () => watch?.hurry(),
    close: () => watch?.close(),
    list,
    surveyPart: ({ topic }) => (topic === "troubles" ? buildSurveyPart() : null),
    async listCluster() {
      const survey = await getCluster(host.services).survey({ topic: "troubles" });
      const local = await list(null);
      return survey === null
        ? local
        : (await import("./cluster.ts")).mergeClusterTroubles(local, survey);
    },
  };
});
