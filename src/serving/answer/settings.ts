// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps a kernel's private copy of the shared settings, and renews it between batches of queries.
 *
 * Why a copy: a query must not see half of a change, and the loads of the hot path are then plain.
 *
 * Invariants
 *   S1  The copy is consistent. The writer uses a sequence lock, and a copy is kept only if the
 *       sequence was even and did not change meanwhile.
 *   S2  While the writer is at work, the old copy stays in use; nothing waits.
 *
 * Writer: src/runtime/dataplane/settings.ts. Twin: native/src/kernel/settings.cc.
 */
import {
  SETTINGS_AGENT_SIZE,
  SETTINGS_COOKIE_SECRET_COUNT,
  SETTINGS_NSID_SIZE,
  SETTINGS_SERVER_ID_SIZE,
  SETTINGS_SIZE,
  SETTINGS_VERSION_SIZE,
} from "../../base/layout/gen/settings.ts";
import { COOKIE_SECRETS_MAX, IDENTITY_SIZE_MAX, NAME_SIZE_MAX } from "../../base/layout/limits.ts";

export const SETTINGS_WORDS = SETTINGS_SIZE / 4;

/** One kernel's copy, in three views. Word 0 is the sequence number that it was copied at. */
export interface Settings {
  /** The shared memory. */
  readonly shared: Int32Array;
  readonly i32: Int32Array;
  readonly u8: Uint8Array;
  readonly u16: Uint16Array;
  /** Holds a new copy until it is known to be consistent. */
  readonly draft: Int32Array;
}

export function createSettings(shared: Int32Array): Settings {
  const buffer = new ArrayBuffer(SETTINGS_SIZE);
  return {
    shared,
    i32: new Int32Array(buffer),
    u8: new Uint8Array(buffer),
    u16: new Uint16Array(buffer),
    draft: new Int32Array(SETTINGS_WORDS),
  };
}

/** Renews the copy if it is old. Between batches only. */
export function observeSettings(settings: Settings): void {
  const { shared, i32 } = settings;
  const sequence = Atomics.load(shared, 0);
  if (sequence !== i32[0] && (sequence & 1) === 0) renew(settings, sequence);
}

function renew(settings: Settings, sequence: number): void {
  const { shared, draft, i32, u8 } = settings;
  for (let i = 0; i < SETTINGS_WORDS; i += 1) draft[i] = Atomics.load(shared, i);
  if (Atomics.load(shared, 0) !== sequence) return;

  i32.set(draft);
  // Clamp the sizes, so that no later read leaves its field, whatever the writer has stored.
  clampOctet(u8, SETTINGS_COOKIE_SECRET_COUNT, COOKIE_SECRETS_MAX);
  clampOctet(u8, SETTINGS_NSID_SIZE, IDENTITY_SIZE_MAX);
  clampOctet(u8, SETTINGS_SERVER_ID_SIZE, IDENTITY_SIZE_MAX);
  clampOctet(u8, SETTINGS_VERSION_SIZE, IDENTITY_SIZE_MAX);
  clampOctet(u8, SETTINGS_AGENT_SIZE, NAME_SIZE_MAX);
}

function clampOctet(u8: Uint8Array, at: number, max: number): void {
  if (u8[at]! > max) u8[at] = max;
}
