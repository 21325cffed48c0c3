// SPDX-License-Identifier: Apache-2.0
/** Connects the parts of the cluster that run in the control thread (control/). */

import { reasonOf } from "../../base/reason.ts";
import type { Cluster } from "../../cluster/access.ts";
import type { LoadExchange } from "../../cluster/load/control.ts";
import { openSignedZones } from "../../cluster/signed/control.ts";
import { openSurveys } from "../../cluster/survey/control.ts";
import type { Earlier } from "../../cluster/thread/earlier-servers.ts";
import { createPool } from "../../compile/pool.ts";
import { type Symptom, warned } from "../../documents/symptom.ts";
import { watchCertificates } from "../../reload/expiries.ts";
import type { ClusterReply, PromotionDocument } from "../../revision/documents.ts";
import type { Tree, TreeChanges } from "../../revision/revision.ts";
import type { ServerReport } from "../../revision/served.ts";
import { defineService, type Host, type Service } from "../../service-host/service.ts";
import { version } from "../../system/version.ts";
import type { LastGood } from "../../threads/messages.ts";
import { service as drainService } from "../drain/service.ts";
import { service as resourceService } from "../resources/service.ts";
import { service as strategyService } from "../strategies/service.ts";
import { createClusterService } from "./control/cluster.ts";
import { createFirstRows } from "./control/first-rows.ts";
import type { Previewer } from "./control/preview.ts";
import { createRevisions, type Revisions } from "./control/revisions.ts";
import { createStagedRevision } from "./control/staged-revision.ts";
import { createExportRepair } from "./export-repair/control.ts";
import type { RevisionJobs, RevisionTask } from "./revision-jobs.ts";

/** What the routes of this feature use. Other features see only `Cluster`. */
export interface ClusterAccess extends Service, Cluster {
  /** What a revision with these changes would do; the answer is a `PreviewDocument`. */
  preview(changes: TreeChanges): Promise<ClusterReply>;
  /** The same for all files of a revision. */
  previewFiles(files: Tree): Promise<ClusterReply>;
  reviewPromotion(): Promise<PromotionDocument>;
  /** Runs a job on the files of two revisions. All share one thread, which ends when it is idle. */
  compare<K extends keyof RevisionJobs>(
    kind: K,
    job: Parameters<RevisionJobs[K]>[1],
  ): Promise<Awaited<ReturnType<RevisionJobs[K]>>>;
}

export const service = defineService("cluster", (host): ClusterAccess => {
  const { data, configuration, log, loop, post, services, stateFolder } = host;
  const staged = createStagedRevision({
    configFile: data.configFile,
    stateFolder,
    log,
    core: () => loop.core,
    serving: loop.serving,
    apply: configuration.apply,
    report: (loaded) => post({ kind: "stage-loaded", ...loaded }),
    expand: host.composer.preview,
    withOverrides(next) {
      const [files, merged] = [next?.state ?? null, services.get(resourceService).stage(next)];
      for (const part of [host.storedZones, loop.rows]) part.stage(files);
      host.rollout.stage(files, merged?.state ?? null);
      return merged;
    },
  });
  host.composer.use("rollout", { extend: staged.extend });
  const drains = services.get(drainService);
  const cluster = createClusterService({
    ...data,
    ...host,
    forced: drains.local,
    onStaged: staged.order,
  });
  drains.delegate(cluster.force);
  const certificates = watchCertificates("cluster", () => data.node, configuration.state, log);
  const strategies = services.get(strategyService);
  const storeVersion = (): number | null =>
    services.storeLags().every(({ reason }) => reason !== undefined)
      ? host.store.head().version
      : null;
  const signedZones = data.node.cluster
    ? openSignedZones(host, () => revisions.settled())
    : undefined;
  const { reportPart } = services;
  const revisions: Revisions = createRevisions(
    { ...host, cluster, certificates, strategies, storeVersion, reportPart, signedZones },
    host.reloadFiles,
  );
  const firstRows = createFirstRows(host, cluster, "follow" in (data.node.cluster ?? {}));
  const load = exchangeLoad(host);
  let pool: ReturnType<typeof createPool> | undefined;
  const compare: ClusterAccess["compare"] = (kind, job) => {
    pool ??= createPool(host.entries.compiler);
    return pool.run({ kind, stateFolder, job } satisfies RevisionTask, { name: "revisions" });
  };
  const earlier = () => cluster.ask({ kind: "earlier-servers" }).then(earlierIn);
  const repair = createExportRepair({ ...host, ask: cluster.ask, compare, earlier });
  const reviews = createReviews(() => ({ ...host, ask: cluster.ask, repair }), compare);
  const ofFleet = fleetSymptoms(host, cluster.ask);
  const surveys = data.node.cluster ? openSurveys(host) : null;
  return {
    onStore: (changes) => repair?.note(changes),
    survey: (question) => surveys?.ask(question) ?? null,
    earlierServers: async () => (await earlier())?.names ?? [],
    onCommand(command) {
      if (command.kind === "revision") void revisions.load(command.revision);
      else if (command.kind === "load-news") load.take(command);
      else if (command.kind === "revision-proposed") {
        void import("./control/serials.ts").then(({ keepSerials }) => keepSerials(host, command));
      } else if (command.kind === "promotion-proposed") {
        const report = { kind: "promotion-reviewed", id: command.id } as const;
        void reviews.reviewPromotion().then((review) => post({ ...report, ...review }));
      } else cluster.take(command);
    },
    onProbes(report) {
      if (report.kind === "outcomes") cluster.probed(report.outcomes);
      else if (report.kind === "loads") load.reported(report.readings);
    },
    tick() {
      cluster.tick();
      revisions.tick();
      load.tick();
      signedZones?.tick();
      repair?.tick();
    },
    metrics: () => [...cluster.families(), ...certificates.families()],
    warnings: () => [
      ...certificates.warnings(),
      ...revisions.warnings(),
      ...(signedZones?.warnings() ?? []),
      ...load.warnings(),
    ],
    close() {
      void pool?.destroy();
      surveys?.close();
      return signedZones?.close();
    },
    compare,
    configured: keepOwnFiles(host, compare),
    symptoms: async () => [
      ...certificates.symptoms(),
      ...warned("cluster", [...(signedZones?.warnings() ?? []), ...load.warnings()]),
      ...(await ofFleet()),
    ],
    reportPart: () => ({ version, ...ownZones(host) }),
    standing: cluster.standing,
    role: cluster.role,
    awaitsFirstRows: () => Boolean(configuration.state.loaded.revision) && firstRows(),
    ask: cluster.ask,
    ...reviews,
  };
});

/** A follower has no answer, and passes its changes on to a voter. */
const earlierIn = (reply: ClusterReply) =>
  reply.kind === "answer" ? (reply.value as Earlier) : null;

function createReviews(
  previewer: () => Previewer,
  compare: ClusterAccess["compare"],
): Pick<ClusterAccess, "preview" | "previewFiles" | "reviewPromotion"> {
  const previews = () => import("./control/preview.ts");
  return {
    preview: async (changes) => (await previews()).preview(previewer(), changes),
    previewFiles: async (files) => (await previews()).previewFiles(previewer(), files),
    async reviewPromotion() {
      const { reviewPromotion } = await import("./control/promotion.ts");
      return reviewPromotion(previewer(), (trees) => compare("changes", trees));
    },
  };
}

const OWN_ZONES_MAX = 100;
/** Servers send each other their reports every second. */
const ENDED_MAX = 10;

/** For `azimuth rollback 0`. A follower makes no revisions. */
function keepOwnFiles({ data, log }: Host, compare: ClusterAccess["compare"]) {
  let hasOwn = false;
  return ({ revision, state }: LastGood): void => {
    if (hasOwn && revision !== undefined && !("follow" in (data.node.cluster ?? {}))) {
      compare("keepOwn", data.configFile).catch((error) =>
        log.warn(
          { reason: reasonOf(error) },
          "the files from before the first revision could not be saved for `azimuth rollback 0`",
        ),
      );
    }
    hasOwn = revision === undefined && state.zones.length > 0;
  };
}

/** For the review of the first revision, which any server may make. */
function ownZones({ configuration, review }: Host): Partial<ServerReport> {
  const { revision, state } = configuration.state.loaded;
  if (review.ofJoining().length > 0) return { ended: review.ofJoining().slice(0, ENDED_MAX) };
  if (revision !== undefined || state.zones.length === 0) return {};
  return { ownZones: state.zones.slice(0, OWN_ZONES_MAX).map(({ apex }) => apex) };
}

/** A server without a cluster, or without sources of load, does not load its code. */
function exchangeLoad(host: Host): LoadExchange {
  const { name, cluster } = host.data.node;
  let exchange: LoadExchange | null = null;
  let isOpened = false;
  return {
    take: (news) => exchange?.take(news),
    reported: (readings) => exchange?.reported(readings),
    warnings: () => exchange?.warnings() ?? [],
    tick() {
      exchange?.tick();
      if (isOpened || !cluster || host.loop.core.loadTable.plan.endpoints.size === 0) return;
      isOpened = true;
      void import("../../cluster/load/control.ts").then(({ createLoadExchange }) => {
        exchange = createLoadExchange({ ...host, name });
      });
    },
  };
}

function fleetSymptoms(host: Host, ask: ClusterAccess["ask"]): () => Promise<readonly Symptom[]> {
  let watch: Promise<() => Promise<readonly Symptom[]>> | undefined;
  return async () => {
    if (!host.data.node.cluster) return [];
    watch ??= import("./control/symptoms.ts").then(({ watchFleet }) => watchFleet(host, ask));
    return (await watch)();
  };
}
