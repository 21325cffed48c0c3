// SPDX-License-Identifier: Apache-2.0
/**
 * The service "cluster" of the control thread. It creates the parts in control/, passes commands,
 * probe results and ticks to them, and collects their warnings and metrics. A revision is a
 * numbered version of the shared configuration; a staged one is being rolled out to a share of the
 * clients. The store has the changes made at run time. Commands come from the cluster thread, and
 * `post` replies to it.
 *
 * A single server has this service only for the API. Parts that are rarely needed are imported at their
 * first use, to keep the start short.
 */

import { reasonOf } from "../../base/common/reason.ts";
import { version } from "../../base/system/version.ts";
import type { Cluster } from "../../cluster/access.ts";
import type { LoadExchange } from "../../cluster/load/control.ts";
import { openSignedZones } from "../../cluster/signed/control.ts";
import { openSurveys } from "../../cluster/survey/control.ts";
import { createPool, runInPool } from "../../reconciler/compile/pool.ts";
import { watchCertificates } from "../../reconciler/reload/expiries.ts";
import { resourceService } from "../../reconciler/resources/service.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { waitUntil } from "../../reconciler/service-host/settled.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import type { ForcedQuestion, SurveyPart } from "../../state/documents/survey.ts";
import { type Symptom, symptomsFromWarnings } from "../../state/documents/symptom.ts";
import type { ClusterReply, PromotionDocument } from "../../state/revision/documents.ts";
import type { Tree, TreeChanges } from "../../state/revision/revision.ts";
import type { ServerReport } from "../../state/revision/served.ts";
import { service as drainService } from "../drain/service.ts";
import { service as strategyService } from "../strategies/service.ts";
import { type ClusterService, createClusterService } from "./control/cluster.ts";
import { createFirstStoreWait } from "./control/first-rows.ts";
import type { Previewer } from "./control/preview-states.ts";
import { createRevisions, type Revisions } from "./control/revisions.ts";
import { createStagedRevision } from "./control/staged-revision.ts";
import type { RevisionJobs, RevisionTask } from "./revision-jobs.ts";

/** What the routes of this feature use. Other features see only `Cluster`. */
export interface ClusterAccess extends Service, Cluster {
  /** Reviews a revision with these changes. The answer is a `PreviewDocument`. */
  preview(changes: TreeChanges): Promise<ClusterReply>;
  /** Like `preview`, for a revision that is given as a complete list of files. */
  previewFiles(files: Tree): Promise<ClusterReply>;
  /** Reviews the staged revision as if all clients got it now. */
  reviewPromotion(): Promise<PromotionDocument>;
  /**
   * Runs a job of revision-jobs.ts, most of which compare the files of two revisions. All jobs
   * share one thread, which ends when it is idle.
   */
  compare<K extends keyof RevisionJobs>(
    kind: K,
    job: Parameters<RevisionJobs[K]>[1],
  ): Promise<Awaited<ReturnType<RevisionJobs[K]>>>;
}

export const service = defineService("cluster", (host): ClusterAccess => {
  const { data, configuration, log, post, services, stateFolder } = host;

  const staged = openStagedRevision(host);
  host.composer.use("rollout", { extend: staged.extend });

  // A survey is one question to all servers, whose answers are added up.
  const surveys = data.node.cluster ? openSurveys(host) : null;
  const survey: Cluster["survey"] = (question) => surveys?.ask(question) ?? null;

  const drains = services.get(drainService);
  const cluster = createClusterService({
    ...data,
    ...host,
    forced: drains.local,
    survey,
    onStaged: staged.order,
  });
  // Commands for drains now go to the cluster first. `drains.local` changes this server alone.
  drains.delegate(cluster.force);

  const certificates = watchCertificates("cluster", () => data.node, configuration.state, log);
  const strategies = services.get(strategyService);
  // The version of the store that the table has; null while a change is on its way into it. Each
  // service lists its "lags": changes of the store that it has not applied yet. A lag with a
  // `reason` is stuck and is not waited for, so only one without gives null.
  const storeVersion = (): number | null =>
    services.storeLags().every(({ reason }) => reason !== undefined)
      ? host.store.head().version
      : null;
  // Exchanges signed zones with servers that have no keys. `revisions` is created below, before the
  // callback runs.
  const signedZones = data.node.cluster
    ? openSignedZones(host, () => revisions.settled())
    : undefined;
  const { reportPart } = services;
  const revisions: Revisions = createRevisions(
    { ...host, cluster, certificates, strategies, storeVersion, reportPart, signedZones },
    host.reloadFiles,
  );
  const awaitsFirstRows = createFirstStoreWait(host, cluster, isFollower(host));
  const loadExchange = openLoadExchange(host);

  let compilerPool: ReturnType<typeof createPool> | undefined;
  const runRevisionJob: ClusterAccess["compare"] = (kind, job) => {
    compilerPool ??= createPool(host.entries.compiler);
    const task: RevisionTask = { kind, stateFolder, job };
    return runInPool(compilerPool, "revisions", task, "a comparison of revisions");
  };
  const reviews = createReviews(() => ({ ...host, ask: cluster.ask }), runRevisionJob);

  const findFleetSymptoms = watchFleetSymptoms(host, cluster);

  return {
    effectiveRole: cluster.effectiveRole,
    role: cluster.role,
    ask: cluster.ask,
    survey,
    surveyPart: (question) =>
      question.topic === "forced" ? confirmForced(host, cluster, question) : null,
    awaitsFirstRows: () => Boolean(configuration.state.loaded.revision) && awaitsFirstRows(),

    compare: runRevisionJob,
    ...reviews,

    configured: createOwnFilesKeeper(host, runRevisionJob),
    onCommand(command) {
      switch (command.kind) {
        /** The cluster thread has saved the files of a new revision. */
        case "revision":
          void revisions.load(command.revision);
          break;
        case "load-news":
          // What other servers have measured of the load of endpoints.
          loadExchange.take(command);
          break;
        /** Before the cluster makes a revision, see to it that no SOA serial decreases with it. */
        case "revision-proposed":
          void import("./control/serials.ts").then(({ keepSerials }) => keepSerials(host, command));
          break;
        /** Before a staged revision goes to all clients, review it again. */
        case "promotion-proposed": {
          const report = { kind: "promotion-reviewed", id: command.id } as const;
          void reviews.reviewPromotion().then((review) => post({ ...report, ...review }));
          break;
        }
        default:
          cluster.take(command);
      }
    },
    onProbes(report) {
      if (report.kind === "outcomes") cluster.probed(report.outcomes);
      else if (report.kind === "loads") loadExchange.reported(report.readings);
    },
    tick() {
      cluster.tick();
      revisions.tick();
      loadExchange.tick();
      signedZones?.tick();
    },
    metrics: () => [...cluster.families(), ...certificates.families()],
    warnings: () => [
      ...certificates.warnings(),
      ...revisions.warnings(),
      ...(signedZones?.warnings() ?? []),
      ...loadExchange.warnings(),
    ],
    symptoms: async () => [
      ...certificates.symptoms(),
      ...symptomsFromWarnings("cluster", [
        ...(signedZones?.warnings() ?? []),
        ...loadExchange.warnings(),
      ]),
      ...(await findFleetSymptoms()),
    ],
    reportPart: () => ({ version, ...reportOwnZones(host) }),
    close() {
      void compilerPool?.destroy();
      surveys?.close();
      return signedZones?.close();
    },
  };
});

const isFollower = ({ data }: Host): boolean => "follow" in (data.node.cluster ?? {});

/** Serves the revision of a rollout to its share of the clients, merged with the changes made by API. */
function openStagedRevision(host: Host) {
  const { data, configuration, log, loop, post, services, stateFolder } = host;
  return createStagedRevision({
    configFile: data.configFile,
    stateFolder,
    log,
    core: () => loop.core,
    serving: loop.serving,
    apply: configuration.apply,
    report: (loaded) => post({ kind: "stage-loaded", ...loaded }),
    expand: host.composer.preview,
    /**
     * Merges the staged revision with the changes by API, and returns the result. `next` is null
     * when nothing is staged. The other `stage` calls pass the staged files to the parts that merge
     * them with the store: for zones, for records, and for the rollout.
     */
    withOverrides(next) {
      const files = next?.state ?? null;
      const merged = services.get(resourceService).stage(next);

      host.storedZones.stage(files);
      loop.rows.stage(files);
      host.rollout.stage(files, merged?.state ?? null);
      return merged;
    },
  });
}

function createReviews(
  getPreviewer: () => Previewer,
  compare: ClusterAccess["compare"],
): Pick<ClusterAccess, "preview" | "previewFiles" | "reviewPromotion"> {
  const importPreview = () => import("./control/preview.ts");
  return {
    preview: async (changes) =>
      (await importPreview()).previewRevisionChanges(getPreviewer(), changes),
    previewFiles: async (files) => (await importPreview()).previewFiles(getPreviewer(), files),
    async reviewPromotion() {
      const { reviewPromotion } = await import("./control/promotion.ts");
      return reviewPromotion(getPreviewer(), (trees) => compare("changes", trees));
    },
  };
}

/**
 * Returns the hook that is called with each valid configuration. It saves the server's own files
 * when its first revision replaces them, for `azimuth rollback 0`. A follower saves none, because
 * it cannot make revisions.
 */
function createOwnFilesKeeper(host: Host, compare: ClusterAccess["compare"]) {
  const { data, log } = host;
  // Whether the previous configuration had zones, and came from the server's own files instead of a
  // revision.
  let servesOwnZones = false;

  return ({ revision, state }: LastGood): void => {
    const isFirstRevision = servesOwnZones && revision !== undefined;
    if (isFirstRevision && !isFollower(host)) {
      compare("keepOwn", data.configFile).catch((error) =>
        log.warn(
          { reason: reasonOf(error) },
          "the files from before the first revision could not be saved for `azimuth rollback 0`",
        ),
      );
    }

    servesOwnZones = revision === undefined && state.zones.length > 0;
  };
}

/** Servers send each other their reports every second, so the lists in them must be short. */
const OWN_ZONES_MAX = 100;
const ENDED_MAX = 10;

/**
 * Any server may make the first revision, and its review must name the zones that the others would lose.
 * So a server reports its own zones before that revision, and afterwards what the revision has removed.
 */
function reportOwnZones({ configuration, review }: Host): Partial<ServerReport> {
  // The zones and names of this server's own files that its first revision has removed.
  const ended = review.ofJoining();
  if (ended.length > 0) return { ended: ended.slice(0, ENDED_MAX) };

  const { revision, state } = configuration.state.loaded;
  if (revision !== undefined || state.zones.length === 0) return {};
  return { ownZones: state.zones.slice(0, OWN_ZONES_MAX).map(({ apex }) => apex) };
}

/**
 * Returns a stand-in for the exchange of loads between servers, which does nothing until the real
 * one is imported. That happens only when the server has a cluster and an endpoint with a source of
 * load.
 */
function openLoadExchange(host: Host): LoadExchange {
  const { name, cluster } = host.data.node;
  let exchange: LoadExchange | null = null;
  let isImported = false;

  return {
    take: (news) => exchange?.take(news),
    reported: (readings) => exchange?.reported(readings),
    warnings: () => exchange?.warnings() ?? [],
    tick() {
      exchange?.tick();
      if (isImported || !cluster) return;
      if (host.loop.core.loadTable.plan.endpoints.size === 0) return;

      isImported = true;
      void import("../../cluster/load/control.ts").then(({ createLoadExchange }) => {
        exchange = createLoadExchange({ ...host, name });
      });
    },
  };
}

type FindSymptoms = () => Promise<readonly Symptom[]>;

/** Finds the troubles of the other servers. The watch begins with the first request. */
function watchFleetSymptoms(host: Host, cluster: ClusterService): FindSymptoms {
  let watch: Promise<FindSymptoms> | undefined;
  return async () => {
    if (!host.data.node.cluster) return [];

    watch ??= import("./control/symptoms.ts").then(({ watchFleet }) => watchFleet(host, cluster));
    return (await watch)();
  };
}

/** No survey waits longer for an answer. */
const FORCED_WAIT_MS = 3000;

async function confirmForced(
  host: Host,
  cluster: ClusterService,
  question: ForcedQuestion,
): Promise<SurveyPart> {
  const hasList = () => cluster.hasForcedList(question);
  if (!(await waitUntil(hasList, { ms: FORCED_WAIT_MS, ref: false })))
    throw new Error("it lacks the forced states");
  if (!host.services.get(drainService).local.isSaved())
    throw new Error("it cannot save the forced states");

  await host.awaitSaved();
  return { sums: new Map() };
}
