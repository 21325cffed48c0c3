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
import type { SignInput } from "../../serving/sign/start.ts";
import type { PrivateKeys } from "../../serving/sign/types.ts";
import { type Finish, prepareSigning } from "../../serving/sign/zone.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import { isFault } from "./job-faults.ts";
import { type DoPart, doParts, type WorkLink } from "./shared-work.ts";

/** Plain data that can be sent to any thread. The table's memory must not be reused until the job ends. */
export interface SignJob extends SignInput {
  readonly privateKeys: PrivateKeys;
}

/** Two words of shared memory: the parts that are done, and all parts. */
export type Progress = Int32Array;
const PARTS_DONE = 0;
const PARTS_TOTAL = 1;

/** A longer job would keep the control thread from other changes for too long. */
const QUICK_MICROS_MAX = 10_000;

const TOO_SLOW = new Error("the job is not quick");

/** The signings that `isQuickSign` has planned, so that `runSignJob` need not plan them again. */
const prepared = new WeakMap<SignJob, Finish>();

/** Whether the control thread may do the job itself. The planning stops once the limit is exceeded. */
export function isQuickSign(job: SignJob): boolean {
  let leftMicros = QUICK_MICROS_MAX;
  // The planning calls this with the estimated time of each piece of work.
  const spend = (micros: number): void => {
    leftMicros -= micros;
    if (leftMicros < 0) throw TOO_SLOW;
  };

  try {
    prepared.set(job, prepareSigning(job, getSigningTools(job.privateKeys), spend));
    return true;
  } catch {
    // Any other error comes again in the pool, which reports it.
    return false;
  }
}

/**
 * Signs the zone. `link` leads to a helper thread, if there is one. The result has the field
 * `signing`, unless the unsigned zone is a placeholder. Shards that are equal to those in force
 * come without their octets. Throws if a private key is missing or cannot sign.
 */
export function runSignJob(
  job: SignJob,
  link: WorkLink | null = null,
  progress: Progress | null = null,
): Result<BuiltZone> {
  const { privateKeys } = job;
  const finish = prepared.get(job) ?? prepareSigning(job, getSigningTools(privateKeys));
  prepared.delete(job);

  // `finish` divides the zone into parts, and calls back to have them signed.
  return finish((work) => {
    if (progress !== null) Atomics.store(progress, PARTS_TOTAL, work.parts.length);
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
  const signed = signPart(shared.work, part, getSigningTools(shared.privateKeys));
  if (shared.progress !== null) Atomics.add(shared.progress, PARTS_DONE, 1);
  if (isFault(signed) || !shared.isLarge) return signed;
  const octets = copyToSharedMemory(shared, signed.segment.octets);
  return { ...signed, segment: { ...signed.segment, octets } };
};

const LARGE_PARTS_MIN = 32;
const CHUNK_SIZE = 4 * 1024 * 1024;

/** The unused end of this thread's last chunk of shared memory. */
const freeSpace = new WeakMap<SharedWork, Uint8Array>();

/**
 * Copies a part of a large result into shared memory. It then needs no copy between threads, and
 * its memory returns to the system when it is published. Thousands of small buffers would stay with
 * the allocator.
 */
function copyToSharedMemory(work: SharedWork, octets: Uint8Array): Uint8Array {
  let rest = freeSpace.get(work);
  if (rest === undefined || rest.length < octets.length) {
    rest = new Uint8Array(new SharedArrayBuffer(Math.max(CHUNK_SIZE, octets.length)));
  }

  rest.set(octets);
  // The next part begins at a multiple of 8. The engine copies shared memory octet by octet unless
  // both sides are aligned alike.
  freeSpace.set(work, rest.subarray((octets.length + 7) & ~7));
  return rest.subarray(0, octets.length);
}

/** The tools are cached, because a signer keeps the keys that it has parsed. */
const toolsByKeys = new WeakMap<PrivateKeys, Tools>();

function getSigningTools(privateKeys: PrivateKeys): Tools {
  const tools = toolsByKeys.get(privateKeys) ?? {
    signer: createSigner(privateKeys),
    digest: sha256,
    createHash,
  };
  toolsByKeys.set(privateKeys, tools);
  return tools;
}
