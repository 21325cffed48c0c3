// SPDX-License-Identifier: Apache-2.0
/** Opens the watch for troubles some seconds after the start, or for the first request. */

import { reasonOf } from "../../base/common/reason.ts";
import { getCluster } from "../../cluster/access.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import type { TroublesDocument } from "./schemas.ts";
import type { Watch } from "./watch.ts";

export interface TroubleService extends Service {
  /** With `mayRead` only those of some zones. */
  list(mayRead: ((zone: string) => boolean) | null): Promise<TroublesDocument>;
  /** With those of all servers and followers. */
  listCluster(): Promise<TroublesDocument>;
}

/** The start has the processor first. Milliseconds. */
const OPEN_AFTER_MS = 5000;

export const service = defineService("troubles", (host): TroubleService => {
  const openAt = host.now() + OPEN_AFTER_MS;
  let watch: Watch | null = null;
  let opening: Promise<Watch> | null = null;
  const open = (): Promise<Watch> =>
    (opening ??= import("./watch.ts").then(({ createWatch }) => (watch = createWatch(host))));
  const list: TroubleService["list"] = async (mayRead) => (await open()).list(mayRead);
  const ownPart = async () =>
    (await import("./cluster.ts")).partOfTroubles((await list(null)).troubles);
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
    surveyPart: ({ topic }) => (topic === "troubles" ? ownPart() : null),
    async listCluster() {
      const survey = await getCluster(host.services).survey({ topic: "troubles" });
      const own = await list(null);
      return survey === null ? own : (await import("./cluster.ts")).withCluster(own, survey);
    },
  };
});
