// SPDX-License-Identifier: Apache-2.0
/** Steering resources and their changes, as the service takes and gives them. */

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
import type { ShownPolicy } from "./shown-policy.ts";

export interface Resource extends ResourceKey {
  /** As in azimuth.yaml; a pool has its endpoints. Null if it is not served. */
  readonly value: unknown;
  /** `held`: the files have removed or changed it, and a change by API needs it as it was. */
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
  /** Returns to what the files say. */
  readonly reset?: true;
  /** Kept until the next change of the resource. */
  readonly note?: string;
  /** To delete what does not exist is no error. */
  readonly ifExists?: boolean;
  /** As the headers of these names. */
  readonly ifMatch?: string | undefined;
  readonly ifNoneMatch?: string | undefined;
}

export interface ChangeOptions {
  /** Names may lose their addresses. */
  readonly force?: boolean;
  /** Other harms need `force` too. */
  readonly refusesHarm?: boolean;
  readonly author?: Author;
  /** Of the caller; `operate` unless given. */
  readonly role?: Role;
  /** Apexes of zones that the same transaction creates. */
  readonly newZones?: readonly string[];
  /** Records may be in the way of steered names: `change` deletes them, and a caller of `prepare` has to. */
  readonly replacesRecords?: boolean;
  /** The same transaction changes records, whose review tells what the names are left with. */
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

/** What a change leads to. */
export interface Effects {
  /** The changed resources afterwards, in the order of the changes; then those that were pruned. */
  readonly resources: readonly Resource[];
  readonly warnings: readonly string[];
}

/** A change that was checked. It has no writes if nothing changes. */
export interface PreparedChange extends Transaction, Effects {
  /** By apex, of zones whose names it changes: all their steered names afterwards. */
  readonly steered: ReadonlyMap<string, SteeredNames>;
  /** Of the rows that it is about, also of those that stay as they are. */
  readonly keys: readonly string[];
}

export interface Changed extends Effects {
  /** Empty if every server and follower serves it. */
  readonly unserved: readonly Unserved[];
}

export type TrialReport = WhatIfReport & Partial<ShownPolicy>;

export interface DryRun extends Effects {
  /** Null if no steered name is concerned. */
  readonly report: TrialReport | null;
  readonly impact?: Impact;
  readonly probes?: readonly TriedProbe[];
}

export function refused(
  status: Refusal["status"],
  detail: string,
  errors: readonly FieldError[] = [],
): Refused {
  return { refusal: { status, detail, errors } };
}
