// SPDX-License-Identifier: Apache-2.0
/**
 * Helpers for the API routes of steering resources: they find the key of a steered name, and turn
 * the outcome of a change into a reply.
 */
import { listAbsent } from "../../base/common/absent-text.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import type { Readable } from "../../reconciler/resources/read.ts";
import { NOT_COMBINED } from "../../reconciler/resources/row-verdict.ts";
import type { Changed, DryRun, Refused } from "../../reconciler/resources/types.ts";
import { fieldReply, problemReply, type Reply } from "../../runtime/http/problem.ts";
import { ERRORS_MAX } from "../../runtime/http/route.ts";
import type { ResultDocument } from "../../state/documents/schema-resources.ts";
import { readHistory } from "../../state/store/history-rows.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { keyText, type ResourceKey } from "../../steering/resource/overlay/keys.ts";
import { findValueInView } from "../../steering/resource/overlay/view.ts";
import { resourceToDocument } from "./list.ts";

export const resourcesUnknownReply = (): Reply =>
  problemReply(503, `No resources are known: ${NOT_COMBINED}.`);

/**
 * Returns the key of a steered name, in the zone that steers it already or else in the closest
 * enclosing zone. Returns an error reply if there is none.
 */
export function findSteeredNameKey(
  { view, suspended }: Readable,
  text: string,
  field: string,
  remedy = "",
): ResourceKey | Reply {
  const name = nameFromText(text);
  if (name === null) return fieldReply(field, `${JSON.stringify(text)} is not a domain name.`);

  const owner = lowerName(name);
  const keys: ResourceKey[] = [];
  for (let from = 0; from < owner.length; from += 1 + owner[from]!) {
    keys.push({ kind: "names", parent: nameToText(owner, from), id: nameToText(owner) });
  }
  return (
    keys.find((key) => findValueInView(view, key) !== null || suspended.has(keyText(key))) ??
    keys.find(({ parent }) => findZoneByApex(view.state, parent) !== undefined) ??
    fieldReply(field, `The name ${text} is in no zone of the server${remedy}.`, 404)
  );
}

export function refusalReply({ refusal: { status, detail, errors: allErrors } }: Refused): Reply {
  const errors = allErrors.slice(0, ERRORS_MAX);
  const reasons = errors.map((error) => error.detail).filter((reason) => reason !== detail);
  return errors.length === 0
    ? problemReply(status, detail)
    : problemReply(status, detail, reasons, errors);
}

/**
 * Builds the result document of a change or a dry run, or an error reply if a server has failed to
 * serve the change.
 */
export function buildResourceResult(outcome: Changed | DryRun): ResultDocument | Reply {
  const dryRun = "report" in outcome;
  const unserved = dryRun ? [] : outcome.unserved;
  const failed = unserved.filter(({ isAbsent }) => !isAbsent);
  if (failed.length > 0) {
    const reasons = failed.map(({ name, reason }) => `${name}: ${reason}`);
    return problemReply(503, "The change is stored, but not every server serves it.", reasons);
  }

  const { added = [], gone = [], cases = [] } = (dryRun && outcome.report) || {};
  const { resources, warnings } = outcome;
  return {
    dryRun,
    resources: resources.map(resourceToDocument),
    warnings,
    ...listAbsent(unserved),
    added,
    gone,
    cases: cases.map(
      ({ names, policies: [policyBefore, policy], moved, pops, moves, moreMoves }) => {
        const shares = pops.map(({ pop, before, after }) => ({ pop, before, after }));
        return { names, policyBefore, policy, moved, pops: shares, moves, moreMoves };
      },
    ),
    ...(dryRun && outcome.impact && { impact: outcome.impact }),
    ...(dryRun && outcome.probes && { probes: outcome.probes }),
  };
}

/** The field `change` of a reply: the last change of this resource in the history. */
export function findChange(reader: StoreReader, key: ResourceKey): Pick<ResultDocument, "change"> {
  const entry = readHistory(reader).find(({ resources = [] }) =>
    resources.some((former) => keyText(former) === keyText(key)),
  );
  return entry === undefined ? {} : { change: entry.id };
}
