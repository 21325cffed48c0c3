// SPDX-License-Identifier: Apache-2.0
/**
 * A copy of the node's settings for the kernel of one thread. In the copy for a stream thread, the
 * idle timeout is the one that this thread grants at the moment (RFC 7828 §3.2.2).
 *
 * The copy for the transfer thread is adapted to requests that other threads hand over.
 *
 * For the kernel there is no difference between copy and original. The memory has one writer, the
 * thread that uses it.
 */

import { LIMIT_MODE_OFF } from "../../base/layout/gen/enums.ts";
import {
  SETTINGS_AGENT_SIZE,
  SETTINGS_ANSWER_MODE,
  SETTINGS_FLAGS,
  SETTINGS_KEEPALIVE_UNITS,
  SETTINGS_REQUEST_MODE,
} from "../../base/layout/gen/settings.ts";
import { createSettings, observeSettings, SETTINGS_WORDS } from "../../serving/answer/settings.ts";
import { changeSettings } from "./settings.ts";

export interface SettingsMirror {
  /** What the kernel is made with. */
  readonly words: Int32Array;
  /** Follows the node's settings, with this idle timeout in units of 100 ms. Between batches. */
  follow(keepaliveUnits: number): void;
  /**
   * Follows them but for these flags, which are off, and the agent domain, below which names are slow.
   * `isExempt` turns the rate limits off too.
   */
  followWithout(flags: number, isExempt?: boolean): void;
}

export function createSettingsMirror(shared: Int32Array): SettingsMirror {
  const source = createSettings(shared);
  const words = new Int32Array(new SharedArrayBuffer(SETTINGS_WORDS * 4));
  const u8 = new Uint8Array(words.buffer);
  const u16 = new Uint16Array(words.buffer);
  const at = SETTINGS_KEEPALIVE_UNITS >> 1;
  let seen = -1;
  let wasExempt = false;
  const copy = (change: () => void): void => {
    seen = source.i32[0]!;
    changeSettings(words, () => {
      words.set(source.i32.subarray(1), 1);
      change();
    });
  };
  return {
    words,
    follow(keepaliveUnits) {
      observeSettings(source);
      if (source.i32[0]! === seen && u16[at] === keepaliveUnits) return;
      copy(() => {
        u16[at] = keepaliveUnits;
      });
    },
    followWithout(flags, isExempt = false) {
      observeSettings(source);
      if (source.i32[0]! === seen && isExempt === wasExempt) return;

      wasExempt = isExempt;
      copy(() => {
        words[SETTINGS_FLAGS >> 2]! &= ~flags;
        u8[SETTINGS_AGENT_SIZE] = 0;
        if (isExempt) u8[SETTINGS_ANSWER_MODE] = u8[SETTINGS_REQUEST_MODE] = LIMIT_MODE_OFF;
      });
    },
  };
}
