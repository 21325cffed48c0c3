// SPDX-License-Identifier: Apache-2.0
/**
 * Signs one zone with real keys: in the control thread if that is quick, else in the pool
 * (sign-pool.ts). The work itself is src/serving/sign/zone.ts.
 */
import { createHash } from "node:crypto";
import type { Fault } from "../../base/common/faults.ts";
import type { Result } from "../../base/common/result.ts";
import { sha256 } from "../../base/system/digest.ts";
import { createSigner } from "../../runtime/keys/signer.ts";
import type { Tools } from "../../serving/sign/draft.ts";
import { type SignedPart, type SignWork, signPart } from "../../serving/sign/parts.ts";
import type { PrivateKeys } from "../../serving/sign/types.ts";
import { type Finish, prepareSigning, type SignInput } from "../../serving/sign/zone.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import { type DoPart, doParts, type WorkLink } from "./shared-work.ts";

/** Plain data, for any thread. The caller holds the table meanwhile. */
export interface SignJob extends SignInput {
  readonly privateKeys: PrivateKeys;
}

/** Two words of shared memory: the parts that are done, and all parts. */
export type Progress = Int32Array;

/** More would keep the control thread from other changes for too long. */
const QUICK_MICROS_MAX = 10_000;

const TOO_SLOW = new Error("the job is not quick");

/** What `isQuickSign` has prepared. */
const prepared = new WeakMap<SignJob, Finish>();

/** Whether the control thread may do the job itself. Finding that out is quick in any case. */
export function isQuickSign(job: SignJob): boolean {
  let left = QUICK_MICROS_MAX;
  const spend = (micros: number): void => {
    left -= micros;
    if (left < 0) throw TOO_SLOW;
  };
  try {
    prepared.set(job, prepareSigning(job, toolsOf(job.privateKeys), spend));
    return true;
  } catch {
    // Any other error comes again in the pool, which reports it.
    return false;
  }
}

/**
 * The result has `signing`, unless the source is a placeholder. Shards that the zone in force has are
 * without octets. Throws if a private key is missing or cannot sign.
 */
export function runSignJob(
  job: SignJob,
  link: WorkLink | null = null,
  progress: Progress | null = null,
): Result<BuiltZone> {
  const { privateKeys } = job;
  const finish = prepared.get(job) ?? prepareSigning(job, toolsOf(privateKeys));
  prepared.delete(job);
  return finish((work) => {
    if (progress !== null) Atomics.store(progress, 1, work.parts.length);
    const shared = { work, privateKeys, progress, isLarge: work.parts.length >= LARGE_PARTS_MIN };
    return doParts(link, shared, work.parts.length, doSignPart);
  });
}

interface SharedWork {
  readonly work: SignWork;
  readonly privateKeys: PrivateKeys;
  readonly progress: Progress | null;
  readonly isLarge: boolean;
}

export const doSignPart: DoPart<SharedWork, SignedPart | Fault> = (shared, part) => {
  const done = signPart(shared.work, part, toolsOf(shared.privateKeys));
  if (shared.progress !== null) Atomics.add(shared.progress, 0, 1);
  if ("key" in done || !shared.isLarge) return done;
  return {
    ...done,
    segment: { ...done.segment, octets: inSharedMemory(shared, done.segment.octets) },
  };
};

const LARGE_PARTS_MIN = 32;
const CHUNK_SIZE = 4 * 1024 * 1024;

/** What this thread has left of its last chunk. */
const rests = new WeakMap<SharedWork, Uint8Array>();

/**
 * A large result is not copied from thread to thread, and its memory returns to the system when it is
 * published: thousands of small buffers would stay with the allocator.
 */
function inSharedMemory(work: SharedWork, octets: Uint8Array): Uint8Array {
  let rest = rests.get(work);
  if (rest === undefined || rest.length < octets.length) {
    rest = new Uint8Array(new SharedArrayBuffer(Math.max(CHUNK_SIZE, octets.length)));
  }
  rest.set(octets);
  // The engine copies shared memory octet by octet unless both sides are aligned alike.
  rests.set(work, rest.subarray((octets.length + 7) & ~7));
  return rest.subarray(0, octets.length);
}

/** A signer remembers the keys that it has parsed. */
const known = new WeakMap<PrivateKeys, Tools>();

function toolsOf(privateKeys: PrivateKeys): Tools {
  const tools = known.get(privateKeys) ?? {
    signer: createSigner(privateKeys),
    digest: sha256,
    createHash,
  };
  known.set(privateKeys, tools);
  return tools;
}
