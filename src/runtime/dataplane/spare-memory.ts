// SPDX-License-Identifier: Apache-2.0
/**
 * Returns free memory that the C library keeps to the operating system. An idle thread would keep
 * it for ever: after the start of an empty server that is 25 MiB.
 *
 * This runs at intervals and not only after certain jobs, because compilers, transfers and large
 * requests come and go. It takes a millisecond. Without the addon the memory is not returned.
 */
import { loadNative } from "./native.ts";

const TRIM_MS = 15_000;
/** By then the other threads have also collected the garbage of their start. */
const SOON_MS = 1000;

/** Trims at intervals. One thread is enough, because it covers the whole process. */
export function trimRegularly(everyMs = TRIM_MS): void {
  const { addon } = loadNative();
  if (addon !== null) setInterval(addon.trimMemory, everyMs).unref();
}

/** Trims once after a short delay, for a thread that has just collected much garbage. */
export function trimSoon(): void {
  setTimeout(trimMemory, SOON_MS).unref();
}

/** Trims at once, after a job that has freed much memory. */
export function trimMemory(): void {
  loadNative().addon?.trimMemory();
}
