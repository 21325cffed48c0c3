// SPDX-License-Identifier: Apache-2.0
/**
 * Sends the requests that change one steering resource: first a dry run, whose result is a "trial",
 * and then the change itself. If another writer has changed the resource meanwhile, the edit is
 * merged into their version and tried again.
 */
import { apiCall, type QueryOf } from "../../../base/common/api.ts";
import type {
  ResourceDocument,
  ResultDocument,
} from "../../../state/documents/schema-resources.ts";
import { errorToRefusal, Refusal, request } from "../data/client.ts";
import { sendApiChange } from "../data/documents.ts";
import {
  buildMergePatch,
  findFieldInResource,
  isMapping,
  mergeResourceValues,
} from "./difference.ts";

export type Kind = "pops" | "probes" | "maps" | "pools" | "policies" | "endpoints" | "names";

export const KIND_WORDS: Readonly<Record<Kind, string>> = {
  pops: "POP",
  probes: "probe",
  maps: "map",
  pools: "pool",
  endpoints: "endpoint",
  policies: "policy",
  names: "steered name",
};

export interface ResourceEdit {
  readonly kind: Kind;
  /** Such as `edge`, `edge/fra1` or `www.example.org.` */
  readonly id: string;
  /** The version that the user has seen, from `readResource`; null for a new resource. */
  readonly before: ResourceDocument | null;
  /** As in azimuth.yaml; null deletes it. */
  readonly value: unknown;
  /** Resets the resource to the configuration files, and ignores `value`. */
  readonly reset?: boolean;
  /** Deletes the records that conflict with a steered name. */
  readonly replace?: boolean;
  /** Also deletes the resources that nothing else uses afterwards. */
  readonly prune?: boolean;
}

export function buildResourceRead(kind: Kind, id: string) {
  return apiCall("getResource", { params: { kind, id } });
}

export async function readResource(kind: Kind, id: string): Promise<ResourceDocument> {
  return (await request(buildResourceRead(kind, id))).data;
}

/** A change that has passed its dry run. */
export interface Trial {
  /** After a conflict it starts from the version of the other writer. */
  readonly edit: ResourceEdit;
  /** After a conflict: the value that the user had seen. */
  readonly seen?: unknown;
  /** True if names would lose addresses. The warnings list them. */
  readonly needsForce: boolean;
  readonly result: ResultDocument;
}

function buildEditCall(edit: ResourceEdit, flags: QueryOf<"changeResources">) {
  const query = { ...flags, replace: edit.replace, prune: edit.prune };
  return apiCall("changeResources", { query, body: buildRequestBody(edit) });
}

function buildRequestBody({ kind, id, before, value, reset }: ResourceEdit) {
  const oldValue = before?.value ?? null;
  // The change applies only if the resource is still as the user saw it: absent, or with the same
  // ETag. Otherwise the server replies with 412.
  const target = {
    kind,
    id,
    ...(oldValue === null ? { ifNoneMatch: "*" as const } : { ifMatch: before!.etag }),
  };
  if (reset) return { changes: [{ ...target, reset }] };
  if (value === null) return { changes: [{ ...target, delete: true }] };

  // A pool is sent as a patch, because it may have more endpoints than a request can carry.
  const isPatch = kind === "pools" && isMapping(oldValue) && isMapping(value);
  return {
    changes: [{ ...target, ...(isPatch ? { set: buildMergePatch(oldValue, value) } : { value }) }],
  };
}

/**
 * Runs a dry run. If it is refused for lack of `force`, it is repeated with it, so that the user
 * can see its effect.
 */
export function withForceIfNeeded<T>(run: (force: boolean) => Promise<T>): Promise<T> {
  return run(false).catch((error) => {
    if (!errorToRefusal(error).errors.some(({ field }) => field === "force")) throw error;
    return run(true);
  });
}

function dryRun(edit: ResourceEdit): Promise<Trial> {
  return withForceIfNeeded(async (force) => {
    const { data } = await request(buildEditCall(edit, { dryRun: true, force }));
    return { edit, needsForce: force, result: data };
  });
}

async function dryRunOnTheirs(edit: ResourceEdit): Promise<Trial> {
  const theirs = await readResource(edit.kind, edit.id).catch((error) => {
    if (errorToRefusal(error).status !== 404) throw error;
    return null;
  });
  const seen = edit.before?.value ?? null;
  const value = mergeResourceValues(seen, edit.value, theirs?.value);
  return { ...(await dryRun({ ...edit, before: theirs, value })), seen };
}

/**
 * Makes the dry run of an edit. Rejects with a `Refusal` whose fields are paths inside the
 * resource, or `id`.
 */
export async function tryEdit(edit: ResourceEdit): Promise<Trial> {
  try {
    return await dryRun(edit).catch((error) => {
      // 412 means that another writer has changed the resource. For a new resource it means that
      // the id is taken, and there is nothing to merge.
      if (errorToRefusal(error).status !== 412 || edit.before === null) throw error;
      return dryRunOnTheirs(edit);
    });
  } catch (error) {
    throw mapErrorsToFields(edit, errorToRefusal(error));
  }
}

/**
 * Renames the fields of a refusal to those of the form. A field of another resource gets a leading
 * slash.
 */
function mapErrorsToFields({ kind, id, before }: ResourceEdit, refusal: Refusal): Refusal {
  const { status, message, reasons } = refusal;
  const errors = refusal.errors.map(({ field, detail }) => {
    const formField = findFieldInResource(kind, id, field);
    if (formField === null) return { field: `/${field}`, detail };
    // The error about a rule is shown at the rule's row, so its path is removed from the text.
    const text = formField.startsWith("match.") ? detail.replace(`${field}: `, "") : detail;
    return { field: formField === "" && detail === message ? "id" : formField, detail: text };
  });
  // The id of a new resource is taken.
  if (status === 412 && before === null) errors.push({ field: "id", detail: message });

  // A message that a field shows is not repeated below the form.
  const repeatsMessage = errors.length === 1 && errors[0]!.detail === message;
  return new Refusal({
    status,
    detail: repeatsMessage ? "Correct the marked fields." : message,
    reasons: repeatsMessage ? [message] : reasons,
    errors,
  });
}

/**
 * Makes the change. If another writer was faster, or the change needs `force` by now, it returns a
 * new trial instead.
 */
export async function commitTrial({ edit, needsForce }: Trial): Promise<ResultDocument | Trial> {
  try {
    return (await sendApiChange(buildEditCall(edit, { force: needsForce }))).data;
  } catch (error) {
    const { status, errors } = errorToRefusal(error);
    if (status === 412 || errors.some(({ field }) => field === "force")) return tryEdit(edit);
    throw error;
  }
}
