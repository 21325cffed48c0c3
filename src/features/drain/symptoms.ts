// SPDX-License-Identifier: Apache-2.0
/** Turns forced states, such as drains, into symptoms for the list of troubles. */

import type { CoreView } from "../../reconciler/core/state.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { ForcedStatus } from "../../state/documents/documents.ts";
import type { Symptom } from "../../state/documents/symptom.ts";
import { subjectText } from "../../steering/planning/forced.ts";
import { listAnsweredEndpoints } from "../../steering/planning/in-service.ts";
import { writtenId } from "../../steering/rules/endpoints.ts";
import { describeUnreachedSecondaries } from "./secondaries.ts";

/** A state without an expiry is reported as possibly forgotten after this time. */
const LONG_MS = 86_400_000;

const ORIGINS: Readonly<Record<ForcedStatus["source"], string>> = {
  verb: "",
  configuration: "in the configuration",
  agent: "by its agent",
  discovery: "by its source",
};

const STILL_ANSWERED = "Some clients still get drained endpoints. Do not switch them off yet.";
const STILL_TRANSFERRED =
  "Secondaries may still answer with these endpoints. Check them before you switch any off.";

export function listForcedSymptoms(
  host: Pick<Host, "loop" | "data">,
  statuses: readonly ForcedStatus[],
  nowMs: number,
): readonly Symptom[] {
  // A state without endpoints has no effect, unless its subject is this server, whose name has
  // neither `:` nor `/`.
  const effective = statuses.filter(
    ({ subject, endpoints }) => endpoints > 0 || !/[:/]/.test(subject),
  );
  const hasDrains = effective.some(({ state }) => state === "draining");
  const answered = hasDrains ? listAnsweredSubjects(host.loop.core) : new Set();

  return effective.map((status) => {
    const { subject, state, source, author, reason, since, until } = status;
    const sinceMs = since === null ? undefined : Date.parse(since);
    const isForgotten = until === null && nowMs - (sinceMs ?? nowMs) > LONG_MS;
    const isDrain = state === "draining";
    const words = [
      isDrain ? "drained" : `forced ${state}`,
      author === "" ? ORIGINS[source] : `by ${author}`,
      until === null ? "" : `until ${until}`,
    ];
    const text = words.filter((word) => word !== "").join(" ");
    const unreached = describeUnreachedSecondaries(host, status);
    const effectOnSecondaries = unreached === null ? undefined : STILL_TRANSFERRED;

    return {
      kind: isForgotten ? "forced-long" : isDrain ? "drained" : "forced",
      subject,
      details: [
        reason === "" ? text : `${text}: ${reason}`,
        ...(unreached === null ? [] : [unreached]),
      ],
      sinceMs,
      effect: isDrain && answered.has(subject) ? STILL_ANSWERED : effectOnSecondaries,
    };
  });
}

/**
 * Returns the endpoints that are still in answers to some client, with their pools and POPs, named
 * as subjects of forced states.
 */
function listAnsweredSubjects(core: CoreView): ReadonlySet<string> {
  const subjects = listAnsweredEndpoints(core).flatMap((endpoint) => [
    endpoint.id,
    writtenId(endpoint),
    subjectText({ scope: "pool", id: endpoint.pool }),
    subjectText({ scope: "pop", id: endpoint.pop.id }),
  ]);
  return new Set(subjects);
}
