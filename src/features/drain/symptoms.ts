// SPDX-License-Identifier: Apache-2.0
/** Forced states for the list of troubles. */
import type { ForcedStatus } from "../../documents/documents.ts";
import type { Symptom } from "../../documents/symptom.ts";

const LONG_MS = 86_400_000;

const ORIGINS: Readonly<Record<ForcedStatus["source"], string>> = {
  verb: "",
  configuration: "in the configuration",
  agent: "by its agent",
  discovery: "by its source",
};

/** Those without endpoints have no effect, except that of this server. */
export function forcedSymptoms(all: readonly ForcedStatus[], nowMs: number): readonly Symptom[] {
  return all
    .filter(({ subject, endpoints }) => endpoints > 0 || !/[:/]/.test(subject))
    .map(({ subject, state, source, author, reason, since, until }) => {
      const sinceMs = since === null ? undefined : Date.parse(since);
      const isForgotten = until === null && nowMs - (sinceMs ?? nowMs) > LONG_MS;
      const words = [
        state === "draining" ? "drained" : `forced ${state}`,
        author === "" ? ORIGINS[source] : `by ${author}`,
        until === null ? "" : `until ${until}`,
      ];
      const text = words.filter((one) => one !== "").join(" ");
      const kind = isForgotten ? "forced-long" : state === "draining" ? "drained" : "forced";
      return { kind, subject, details: [reason === "" ? text : `${text}: ${reason}`], sinceMs };
    });
}
