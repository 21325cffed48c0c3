// SPDX-License-Identifier: Apache-2.0
/**
 * Takes what one source reports, checks and bounds it, and keeps the difference to the last report.
 * So the control thread has work only for what has changed, however often a source sends its list.
 */
import { addressFromText, addressText } from "../../base/common/address.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { ENDPOINTS_MAX } from "../../base/layout/limits.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { printable } from "../../steering/discovery/members.ts";
import type { Lookup, LookupFacts, Sink, Target } from "../../steering/discovery/types.ts";
import type { SourceReport } from "../../steering/discovery/watch.ts";

export interface Collector extends Sink {
  /** Null if nothing has changed since the last call. */
  report(): Omit<SourceReport, "key"> | null;
}

const HOST_TARGETS_MAX = 256;
const ID_SIZE_MAX = 512;
const LABEL_SIZE_MAX = 255;
const TEXT_SIZE_MAX = 400;

/** `onChange`: there may be something to report. */
export function createCollector(lookup: Lookup, onChange: () => void): Collector {
  const targetsMax = lookup.kind === "host" ? HOST_TARGETS_MAX : ENDPOINTS_MAX;
  const labels = "labels" in lookup ? lookup.labels : [];
  const targets = new Map<string, Target>();
  const changed = new Set<string>();
  let own = { facts: undefined as LookupFacts | undefined, failure: null as string | null };
  let reported: typeof own | null = null;
  let [hasList, isWhole] = [false, false];
  /** Targets that were not taken since the last list. */
  let refusal: string | undefined;
  const change: Sink["change"] = (put, removed, facts = own.facts) => {
    for (const id of removed) if (targets.delete(id)) changed.add(id);
    for (const given of put) {
      const target = cleaned(given, labels);
      if (target === null) refusal ??= `the target ${given.id} has no valid address or name`;
      else if (targets.size >= targetsMax && !targets.has(target.id)) {
        refusal = `it has more than ${targetsMax} targets; the others are left out`;
      } else if (!sameValue(targets.get(target.id), target)) {
        targets.set(target.id, target);
        changed.add(target.id);
      }
    }
    own = { ...own, facts };
    onChange();
  };
  return {
    change,
    replace(all, facts = {}) {
      const ids = new Set(all.map(({ id }) => id));
      // During a failure the control thread may have taken the targets of another server.
      isWhole ||= !hasList || own.failure !== null;
      [hasList, refusal, own] = [true, undefined, { facts, failure: null }];
      change(all, [...targets.keys().filter((id) => !ids.has(id))]);
    },
    fail(reason) {
      own = { ...own, failure: printable(reason, TEXT_SIZE_MAX) };
      onChange();
    },
    report() {
      const warning = refusal ?? own.facts?.warning;
      const facts = warning
        ? { ...own.facts, warning: printable(warning, TEXT_SIZE_MAX) }
        : own.facts;
      const next = { ...own, facts };
      if (!isWhole && changed.size === 0 && sameValue(next, reported)) return null;
      const put = [...(isWhole ? targets.keys() : changed)].flatMap((id) => targets.get(id) ?? []);
      const report = {
        ...next,
        isWhole,
        put,
        removed: [...changed].filter((id) => !targets.has(id)),
      };
      [reported, isWhole] = [next, false];
      changed.clear();
      return report;
    },
  };
}

/** In its canonical form, without anything else that the object has; null if it is of no use. */
function cleaned(given: Target, wanted: readonly string[]): Target | null {
  const { id, port = 0, weightFactor = 1 } = given;
  const [v4, v6] = [canonical(given.v4, 4), canonical(given.v6, 16)];
  const name = given.host === undefined || v4 || v6 ? null : nameFromText(given.host);
  if (id === "" || id.length > ID_SIZE_MAX || !(v4 || v6 || name)) return null;
  const labels = Object.entries(given.labels ?? {})
    .filter(([key]) => wanted.includes(key))
    .map(([key, value]) => [key, String(value).slice(0, LABEL_SIZE_MAX)]);
  return {
    id,
    ...(v4 && { v4 }),
    ...(v6 && { v6 }),
    ...(name && { host: nameToText(lowerName(name)) }),
    ...(Number.isInteger(port) && port > 0 && port <= 65_535 && { port }),
    ...(Number.isInteger(weightFactor) &&
      weightFactor >= 0 &&
      weightFactor !== 1 && { weightFactor }),
    ...(given.phase && { phase: given.phase, drain: true }),
    ...(labels.length > 0 && { labels: Object.fromEntries(labels) }),
  };
}

function canonical(text: string | undefined, size: number): string | null {
  const octets = text === undefined ? null : addressFromText(text);
  return octets?.length === size ? addressText(octets) : null;
}
