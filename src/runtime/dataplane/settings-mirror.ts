// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps an adjusted copy of the node's settings for the kernel (the code that answers queries) of
 * one thread. A stream thread puts in the idle timeout that it currently grants (RFC 7828 §3.2.2).
 *
 * The transfer thread turns off options that must not apply again to requests that other threads
 * hand over.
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
  SETTINGS_LARGE_INTERVAL_MICROS,
  SETTINGS_REQUEST_MODE,
} from "../../base/layout/gen/settings.ts";
import { createSettings, observeSettings, SETTINGS_WORDS } from "../../serving/answer/settings.ts";
import { changeSettings } from "./settings.ts";

export interface SettingsMirror {
  /** The copy, to be passed to the kernel as its settings. */
  readonly words: Int32Array;
  /** Updates the copy, with this idle timeout in units of 100 ms. Call it between batches. */
  follow(keepaliveUnits: number): void;
  /**
   * Updates the copy, with `flags` cleared and without the agent domain, whose names would take the
   * slow path. Large answers are not limited, since that thread does it for all its replies.
   * `isExempt` also turns the other rate limits off.
   */
  followWithout(flags: number, isExempt?: boolean): void;
}

export function createSettingsMirror(shared: Int32Array): SettingsMirror {
  const source = createSettings(shared);
  const words = new Int32Array(new SharedArrayBuffer(SETTINGS_WORDS * 4));
  const u8 = new Uint8Array(words.buffer);
  const u16 = new Uint16Array(words.buffer);
  const keepaliveIndex = SETTINGS_KEEPALIVE_UNITS >> 1;
  // The first word of the settings is a sequence number, which rises with every change.
  let copiedSequence = -1;
  let wasExempt = false;

  const copySettings = (adjust: () => void): void => {
    copiedSequence = source.i32[0]!;
    changeSettings(words, () => {
      words.set(source.i32.subarray(1), 1);
      adjust();
    });
  };

  return {
    words,
    follow(keepaliveUnits) {
      observeSettings(source);
      if (source.i32[0]! === copiedSequence && u16[keepaliveIndex] === keepaliveUnits) return;

      copySettings(() => {
        u16[keepaliveIndex] = keepaliveUnits;
      });
    },
    followWithout(flags, isExempt = false) {
      observeSettings(source);
      if (source.i32[0]! === copiedSequence && isExempt === wasExempt) return;

      wasExempt = isExempt;
      copySettings(() => {
        words[SETTINGS_FLAGS >> 2]! &= ~flags;
        u8[SETTINGS_AGENT_SIZE] = 0;
        words[SETTINGS_LARGE_INTERVAL_MICROS >> 2] = 0;
        if (isExempt) u8[SETTINGS_ANSWER_MODE] = u8[SETTINGS_REQUEST_MODE] = LIMIT_MODE_OFF;
      });
    },
  };
}
