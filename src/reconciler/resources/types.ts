// SPDX-License-Identifier: Apache-2.0
/**
 * The types in the interface of the resource service: steering resources, requested changes, and
 * their results and refusals.
 */

import type { FieldError } from "../../runtime/http/problem.ts";
import type { WhatIfReport } from "../../state/documents/databases.ts";
import type { Impact } from "../../state/documents/documents.ts";
import type { Role } from "../../state/documents/roles.ts";
import type { TriedProbe } from "../../state/documents/schema-resources.ts";
import type { Author } from "../../state/store/history-rows.ts";
import type { Unserved } from "../../state/store/progress.ts";
import type { Transaction } from "../../state/store/transaction.ts";
import type { ResourceKey } from "../../steering/resource/overlay/keys.ts";
import type { SteeredNames } from "../../steering/resource/types.ts";
import type { Written } from "../../steering/resource/written.ts";
import type { ComparedCase } from "../what-if/compare.ts";
import type { ShownPolicy } from "./shown-policy.ts";

export interface Resource extends ResourceKey {
  /** As in azimuth.yaml; a pool has its endpoints. Null if it is not served. */
  readonly value: unknown;
  /**
   * `held` means that the files have removed or changed it, but its old value is served because a
   * change by API needs it.
   */
  readonly source: "file" | "api" | "held";
  readonly etag: string;
  readonly note?: string;
  /** Why its change by API is not served. */
  readonly problem?: string;
}

/** One of `value`, `set` and `reset` is given. A pool is changed with its endpoints. */
export interface ResourceChange extends ResourceKey {
  /** Creates or replaces it; null deletes it. */
  readonly value?: unknown;
  /** Changes some fields: a JSON merge patch. */
  readonly set?: Written;
  /** Returns the resource to its value in the files. */
  readonly reset?: true;
  /** Kept until the next change of the resource. */
  readonly note?: string;
  /** Deleting a resource that does not exist is not an error. */
  readonly ifExists?: boolean;
  /** The HTTP headers If-Match and If-None-Match. */
  readonly ifMatch?: string | undefined;
  readonly ifNoneMatch?: string | undefined;
}

export interface ChangeOptions {
  /** Accepts the change even if names lose their addresses. */
  readonly force?: boolean;
  /** Other harms, such as a removed name, need `force` too. It is set from `node.requireForce`. */
  readonly refusesHarm?: boolean;
  /** The caller, for the history. */
  readonly author?: Author;
  /** The role of the caller. The default is `operate`. */
  readonly role?: Role;
  /** Apexes of zones that the same transaction creates. */
  readonly newZones?: readonly string[];
  /**
   * Steered names may replace conflicting records. `change` deletes these; a caller of `prepare`
   * must do so itself.
   */
  readonly replacesRecords?: boolean;
  /**
   * The same transaction changes records. The review of those records then reports which addresses
   * the names lose.
   */
  readonly setsRecords?: boolean;
  /** Also deletes the policies, pools, probes and POPs that lose their last user. */
  readonly prunes?: boolean;
  /** A dry run also reports where this policy sends clients afterwards. */
  readonly shownPolicy?: string;
}

export interface Refusal {
  readonly status: 400 | 403 | 404 | 412 | 422 | 503;
  readonly detail: string;
  /** A field is a path in azimuth.yaml. */
  readonly errors: readonly FieldError[];
}

export interface Refused {
  readonly refusal: Refusal;
}

/** The result of a change. */
export interface Effects {
  /** The changed resources afterwards, in the order of the changes; then those that were pruned. */
  readonly resources: readonly Resource[];
  readonly warnings: readonly string[];
}

/** A change that was checked. It has no writes if nothing changes. */
export interface PreparedChange extends Transaction, Effects {
  /** All steered names after the change, by apex, for the zones whose names it changes. */
  readonly steered: ReadonlyMap<string, SteeredNames>;
  /** The keys of the rows that the change concerns, including those that stay the same. */
  readonly keys: readonly string[];
}

export interface Changed extends Effects {
  /** The servers and followers that do not serve the change. Empty if all do. */
  readonly unserved: readonly Unserved[];
}

/** The comparison of the answers before and after a change (dry-run.ts). */
export interface TrialReport extends Pick<WhatIfReport, "gone" | "added">, Partial<ShownPolicy> {
  readonly cases: readonly ComparedCase[];
}

export interface DryRun extends Effects {
  /** Null if no steered name is concerned. */
  readonly report: TrialReport | null;
  /** The predicted effect on traffic. */
  readonly impact?: Impact;
  /** The results of sending the new probes once (probe-trial.ts). */
  readonly probes?: readonly TriedProbe[];
}

export function refused(
  status: Refusal["status"],
  detail: string,
  errors: readonly FieldError[] = [],
): Refused {
  return { refusal: { status, detail, errors } };
}
