// SPDX-License-Identifier: Apache-2.0
/** Records among the transitions of the server that a configuration was loaded or refused. */

import { errorsOf, type Fault } from "../../base/common/faults.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { faultText } from "../desired/unserved-text.ts";
import type { ConfigurationOptions, ConfigurationState } from "./config-state.ts";

const LAST_GOOD = "the last good one stays in use";
const SAVED = "there is no last good one, so only the saved table is served";
const TAKEN_BACK = "the refused edit was taken back, so the files are those in force";

export function createTransitionRecorder({ log, transitions }: ConfigurationOptions) {
  /** The reason that was recorded last, so that it is recorded only once. Null after a load. */
  let refusal: string | null = null;
  const record = (from: string, to: string, reason: string): void => {
    const about = { kind: "server", subject: "configuration" } as const;
    transitions.record({ atMs: Date.now(), ...about, from, to, reason });
  };
  return {
    loaded({ isConfigured, loaded: before }: ConfigurationState, next: LastGood): void {
      const isChanged = next.digest !== before.digest;
      const cause =
        next.revision === undefined ? "its files have changed" : `revision ${next.revision}`;
      const endsRefusal = refusal !== null;
      if (endsRefusal) record("refused", "loaded", isChanged ? cause : TAKEN_BACK);
      else if (isConfigured && isChanged) record("changed", "loaded", cause);
      refusal = null;
    },
    /** `cause`: why a configuration without an error was refused. */
    refused({ isConfigured, faults }: ConfigurationState, cause: Fault | null): void {
      log.error(`the configuration was refused; ${isConfigured ? LAST_GOOD : SAVED}`);
      const reason = cause?.detail ?? summariseErrors(faults);
      if (reason !== refusal) record("changed", "refused", reason);
      refusal = reason;
    },
  };
}

/**
 * Names the first error by its place and key. Its detail is left out, because it may quote the
 * file, and transitions are saved and exported.
 */
function summariseErrors(faults: readonly Fault[]): string {
  const [first, ...more] = errorsOf(faults);
  if (first === undefined) return "";
  const text = faultText({ ...first, detail: first.key });
  return more.length === 0 ? text : `${text}, and ${more.length} more`;
}
