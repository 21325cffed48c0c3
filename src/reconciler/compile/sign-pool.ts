// SPDX-License-Identifier: Apache-2.0
/**
 * Sends a signing job to the pool, and a large one to two threads: a leader and a helper
 * (shared-work.ts). This file does not load the signer itself (sign-job.ts). A job's `source` is
 * the unsigned zone. It is null when the served zone (`inForce`) is signed again, since the table
 * keeps its source. "Variants" are the different answers of steered names, each of which needs a
 * signature.
 */

import type { Piscina } from "piscina";
import type { Fault } from "../../base/common/faults.ts";
import type { Result } from "../../base/common/result.ts";
import { estimateSigning } from "../../base/system/budget/estimates.ts";
import { collectIfLarge } from "../../base/system/garbage.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { trimMemory } from "../../runtime/dataplane/spare-memory.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import { builtZoneFromTable } from "../../serving/table/kept-zone.ts";
import type { SignedFacts } from "../../serving/table/signed-facts.ts";
import { sourceOf } from "../../serving/table/table-image.ts";
import { callHelper, followSignal, growLater, type Task, THREADS } from "./pool.ts";
import { createWorkLinks, type WorkLink } from "./shared-work.ts";
import type { Progress, SignJob } from "./sign-job.ts";

export interface SignTask {
  readonly job: SignJob;
  readonly link: WorkLink | null;
  readonly progress: Progress;
}

/** The reply of the thread: the signed zone without its source, which the caller already has. */
export interface SignAnswer {
  readonly zone: BuiltZone | null;
  readonly faults: readonly Fault[];
  /** What the zone was signed with. */
  readonly facts?: SignedFacts;
  /** The number of new signatures; the others were reused. */
  readonly made?: number;
}

/** Called at intervals while a job takes long. */
export type OnProgress = (percent: number) => void;

const PROGRESS_MS = 10_000;
/**
 * A zone with fewer names, or fewer signatures of steered answers, is done before a second thread
 * has started.
 */
const HELPER_OWNERS_MIN = 4096;
const HELPER_VARIANTS_MIN = 8192;

export async function signInPool(
  pool: Piscina,
  job: SignJob,
  onProgress: OnProgress,
  signal: AbortSignal,
): Promise<Result<BuiltZone>> {
  const abort = followSignal(signal);
  const { inForce } = job;
  const source =
    job.source ?? builtZoneFromTable({ ...inForce!, header: sourceOf(inForce!.header) });
  const links = THREADS > 1 && isLargeSigning(job) ? createWorkLinks() : null;
  const link = links?.leader ?? null;

  // Word 0 counts the parts that are done, and word 1 has the number of all parts.
  const progress = new Int32Array(new SharedArrayBuffer(8));
  const timer = setInterval(() => {
    const share = Atomics.load(progress, 0) / Math.max(1, Atomics.load(progress, 1));
    onProgress(Math.floor(100 * share));
  }, PROGRESS_MS).unref();

  try {
    const task: SignTask = { job, link, progress };
    const transferList = link === null ? [] : [link.port];
    const signed = pool.run(task, { name: "sign", transferList, signal: abort.signal });
    if (links !== null) callHelper(pool, links.helper, abort, "signHelper");
    growLater(pool);
    const { zone, faults, facts, made = 0 }: SignAnswer = await signed;
    // The last offset of the shards is their total size.
    collectIfLarge(zone?.shards.at.at(-1) ?? 0, trimMemory);
    return { value: zone && facts ? { ...zone, signing: { source, facts, made } } : zone, faults };
  } catch (error) {
    // The helper would wait for ever for a leader that was lost.
    abort.abort();
    throw error;
  } finally {
    clearInterval(timer);
  }
}

export function describeSigning(job: SignJob): Task {
  const { apex, ownerCount, serial } = job.source ?? sourceOf(job.inForce!.header);
  const name = { kind: "the signing of", subject: nameToText(apex), input: String(serial) };
  return { name, need: estimateSigning(ownerCount), isLarge: isLargeSigning(job) };
}

export function isLargeSigning({ inForce, source }: SignJob): boolean {
  const { ownerCount } = source ?? sourceOf(inForce!.header);
  const { policies } = source ?? inForce!;
  if (ownerCount >= HELPER_OWNERS_MIN) return true;

  const variants = inForce?.header.signing?.facts.variants;
  // Before the first signing, the number of variants is unknown. A steered zone then gets a helper
  // if it has enough names for several shards, which the threads can divide.
  if (variants === undefined) return policies.length > 0 && ownerCount > HELPER_OWNERS_MIN / 8;
  return variants >= HELPER_VARIANTS_MIN;
}
