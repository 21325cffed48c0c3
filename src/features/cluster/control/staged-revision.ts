// SPDX-License-Identifier: Apache-2.0
/**
 * Serves a staged revision, one that is being rolled out, to a share of the clients. The other
 * clients keep the configuration in force. The cluster thread sends an order with the revision and
 * the share, and gets a report of the outcome.
 *
 * Invariants
 *   R1  A staged revision that cannot be served changes nothing: it is withdrawn, and the cluster
 *       gets the reason.
 *   R2  A restart continues with the same revision and the same share, before the cluster can be
 *       asked. Otherwise these clients would switch back and forth.
 *   R3  The report that the revision is served lists the names that would lose addresses with it
 *       (its "losses"), so no stage ends before these are known. Health changes, so they are
 *       checked again until the rollout is over.
 *   R4  The end of a rollout is reported when the table no longer has the staged revision.
 */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { errorsOf, type Fault } from "../../../base/common/faults.ts";
import { reasonOf } from "../../../base/common/reason.ts";
import { isStagedId } from "../../../base/common/staged-id.ts";
import { defaultCountryFile } from "../../../base/system/default-country.ts";
import type { Serving, ServingView } from "../../../reconciler/core/serving.ts";
import type { CoreView } from "../../../reconciler/core/state.ts";
import { faultLine } from "../../../reconciler/desired/unserved-text.ts";
import { waitUntil } from "../../../reconciler/service-host/settled.ts";
import type { Log } from "../../../runtime/telemetry/log.ts";
import type { ClusterReport, StagedRevision } from "../../../runtime/threads/cluster-messages.ts";
import { loadConfig } from "../../../state/config/load.ts";
import { writePieces } from "../../../state/files/write-file.ts";
import { STAGE_FILE } from "../../../state/revision/revision.ts";
import { type Staged, type WithStaged, withStaged } from "../../../steering/resource/staged.ts";
import type { DesiredState } from "../../../steering/resource/types.ts";
import { findStagedLosses } from "./staged-losses.ts";

interface StagedRevisionService {
  /** Adds the staged revision to the desired state, for its share of the clients. */
  extend(state: DesiredState): DesiredState;
  /**
   * Carries out an order of the cluster; null ends the rollout. Resolves when the order is in force
   * or refused.
   */
  order(order: StagedRevision | null): Promise<void>;
}

interface StagedRevisionOptions {
  readonly configFile: string;
  readonly stateFolder: string;
  readonly log: Log;
  readonly core: () => CoreView;
  /**
   * Shows whether the wanted steering is in the table: "pending" until it is "served" or has
   * failed.
   */
  readonly serving: Pick<ServingView, "ofSteering">;
  readonly apply: () => void;
  readonly report: (loaded: StageLoaded) => void;
  /** Adds the endpoints that come from discovery. */
  readonly expand?: (state: DesiredState) => DesiredState;
  /** Adds the changes by API. It gets null while nothing is staged. */
  readonly withOverrides?: (staged: Staged | null) => Staged | null;
}

type StageLoaded = Omit<Extract<ClusterReport, { readonly kind: "stage-loaded" }>, "kind">;

/** A wait without a time limit, which does not keep the process alive. */
const UNLIMITED = { ms: Number.POSITIVE_INFINITY, ref: false };
const NOTHING_STAGED = { revision: 0, share: 0, inForce: true, reasons: [], policies: [] };

/** The interval between checks for lost addresses. Milliseconds. */
const LOSSES_MS = 5000;

interface Current {
  readonly order: StagedRevision;
  readonly staged: Staged;
}

/** The inputs (`from`, `by`, `staged`) and the result (`to`) of the last call of `extend`. */
interface Extended {
  /** The desired state without the staged revision. */
  readonly from: DesiredState;
  readonly by: Current;
  /** The staged state, merged with the changes by API. */
  readonly staged: DesiredState;
  readonly to: WithStaged;
}

export function createStagedRevision(options: StagedRevisionOptions): StagedRevisionService {
  const { apply, log, report, stateFolder } = options;
  const file = join(stateFolder, STAGE_FILE);
  let current = loadSavedOrder(options, file);
  let lastExtended: Extended | null = null;

  const saveAndApply = (next: Current | null): void => {
    current = next;
    try {
      if (next === null) rmSync(file, { force: true });
      else writePieces(file, [Buffer.from(JSON.stringify(next.order))]);
    } catch (error) {
      // A withdrawal must not wait for the disk. After a restart the cluster sends the share again.
      log.warn({ reason: reasonOf(error) }, `${file} cannot be changed`);
    }
    apply();
  };

  // Counts the orders, so that a call that waits can notice a later one.
  let latestOrderId = 0;
  let timer: NodeJS.Timeout | undefined;

  /**
   * Reports that the revision is served. It then checks the losses every few seconds, until
   * `served` is no longer the current order, and reports again if they differ from `reportedLosses`
   * (R3). That is null for the first report.
   */
  const reportServed = (served: Current, reportedLosses: string | null = null): void => {
    if (current !== served) return;

    const { expand = (state) => state } = options;
    const losses = lastExtended
      ? findStagedLosses(options.core(), expand(lastExtended.from), expand(lastExtended.staged))
      : [];
    const { policies = [] } = lastExtended?.to ?? {};
    const loaded = { ...served.order, inForce: true, reasons: [], policies };
    if (losses.join() !== reportedLosses)
      report(losses.length === 0 ? loaded : { ...loaded, losses });

    clearTimeout(timer);
    timer = setTimeout(reportServed, LOSSES_MS, served, losses.join()).unref();
  };

  const refuse = (order: StagedRevision, reasons: readonly string[]): void => {
    log.error({ revision: order.revision, reasons }, "the staged revision was refused");
    const { revision, share } = order;
    report({ revision, share, inForce: false, reasons, policies: [] });
  };

  return {
    extend(from) {
      // The hook is called with null too, so that it learns of the end of a rollout.
      const staged = options.withOverrides?.(current?.staged ?? null) ?? current?.staged;
      if (current === null || staged === undefined) return from;
      if (
        lastExtended?.from !== from ||
        lastExtended.by !== current ||
        lastExtended.staged !== staged.state
      ) {
        lastExtended = { from, by: current, staged: staged.state, to: withStaged(from, staged) };
      }
      return lastExtended.to.state;
    },
    async order(order) {
      const orderId = ++latestOrderId;
      // A server without a configuration serves its saved table unchanged, so an order must wait
      // until there is one. The exception is the end of a rollout while none is running, which has
      // nothing to change.
      const hasNothingToEnd = order === null && current === null;
      const canTakeEffect = (): boolean => hasNothingToEnd || options.core().isConfigured;

      /** Waits until `isOver`, or until the next order arrives. */
      const waitForTable = (isOver: (serving: Serving) => boolean) =>
        waitUntil(
          () =>
            latestOrderId !== orderId || (canTakeEffect() && isOver(options.serving.ofSteering())),
          UNLIMITED,
        );

      // The end of a rollout: report it when the table no longer has the revision (R4).
      if (order === null) {
        if (current !== null) saveAndApply(null);
        await waitForTable((serving) => serving.kind === "served");
        if (current === null && latestOrderId === orderId) report(NOTHING_STAGED);
        return;
      }

      // A repeated order is not loaded again, but gets its report.
      const isKnown = JSON.stringify(order) === JSON.stringify(current?.order);
      const next = isKnown ? current! : loadStagedRevision(options, order);
      // `next` is a list of faults: the files cannot be loaded (R1).
      if (!("staged" in next)) {
        if (current !== null) saveAndApply(null);
        refuse(order, next.map(faultLine));
        return;
      }

      if (!isKnown) saveAndApply(next);
      await waitForTable(({ kind }) => kind !== "pending");
      // Another order has arrived in the meantime, and its own call reports it.
      if (latestOrderId !== orderId) return;

      const reasons = listRefusals(options.core());
      if (reasons.length === 0) reportServed(next);
      else {
        saveAndApply(null);
        refuse(order, reasons);
      }
    },
  };
}

function listRefusals({ refusal, maps }: CoreView): readonly string[] {
  const mapFaults = [...maps].flatMap(([id, { faults }]) => (isStagedId(id) ? faults : []));
  return errorsOf([...refusal, ...mapFaults]).map(faultLine);
}

function loadStagedRevision(
  { configFile }: StagedRevisionOptions,
  order: StagedRevision,
): Current | readonly Fault[] {
  const { revision, folder: stagedFolder, share } = order;
  const options = { defaultCountryFile: defaultCountryFile(), served: true, stagedFolder };
  const { value, faults } = loadConfig(configFile, options);
  if (value === null) return faults;

  // `share` is a fraction from 0 to 1. The table counts it in 256ths, and never as none or all of
  // the clients.
  const parts = Math.min(255, Math.max(1, Math.round(share * 256)));
  // The merge finds the changes that were made during this rollout by its number.
  return { order, staged: { revision, state: { ...value.state, revision }, share: parts } };
}

/**
 * Loads the order that was saved before a restart (R2). An unreadable one is ignored, since the
 * cluster sends it again.
 */
function loadSavedOrder(options: StagedRevisionOptions, file: string): Current | null {
  try {
    const result = loadStagedRevision(
      options,
      JSON.parse(readFileSync(file, "utf8")) as StagedRevision,
    );
    return "staged" in result ? result : null;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "ENOENT")
      options.log.warn({ reason: reasonOf(error) }, `${file} cannot be read, and is ignored`);
    return null;
  }
}
