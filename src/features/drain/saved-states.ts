// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps forced states over a restart of this thread, also if the disk refuses them: the main thread
 * gets each new list, and gives the last one to the next control thread.
 */
import { sameValue } from "../../base/same-value.ts";
import type { ControlData, ControlReport } from "../../threads/messages.ts";
import { createForcedService, type ForcedService, type ForcedServiceOptions } from "./service.ts";

export interface SavedForced extends ForcedService {
  /** Tries once more to save, for the next process. */
  close(): void;
}

/** `earlier`: the list of the thread before this one, if it has changed any. */
export function openForced(
  options: ForcedServiceOptions,
  earlier: ControlData["forced"],
  post: (report: ControlReport) => void,
): SavedForced {
  const { core, feed } = options.loop;
  let isOpen = false;
  let hasChanged = false;
  const report: typeof feed = (event) => {
    if (isOpen && event.kind === "forced") {
      hasChanged = true;
      post({ kind: "forced", states: event.states });
    }
    feed(event);
  };
  const service = createForcedService({ ...options, loop: { core, feed: report } });
  isOpen = true;
  if (earlier !== undefined && !sameValue(earlier, core.forced)) {
    service.replace(earlier, "it had ended, but that could not be saved");
  }
  return {
    ...service,
    close() {
      if (hasChanged) service.replace(core.forced, "");
    },
  };
}
