// SPDX-License-Identifier: Apache-2.0
/**
 * Hides the names of private zones in the metrics that a client without credentials gets. That
 * includes the policies and pools that only they use, which `steer add` calls after the steered name.
 * The samples stay, under pseudonyms, so that alerts still fire.
 */
import { createHmac, randomBytes } from "node:crypto";
import { LRUCache } from "lru-cache";
import { indexById, remembered } from "../../base/common/remembered.ts";
import type { AnyFamily, Sample } from "../../runtime/telemetry/metrics.ts";
import { collectPolicyReach } from "../../steering/resource/chain.ts";
import { listSteeredPolicyIds } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";

type State = Pick<DesiredState, "zones" | "policies">;

const ZONE_LABELS = ["zone", "catalog"];
/** The labels whose value begins with the id of a policy or a pool. */
const ID_LABELS = ["policy", "branch", "pool", "endpoint"];
const HIDDEN_LABELS = [...ZONE_LABELS, ...ID_LABELS, "probe", "address"];

/** Random, because a plain hash of a name can be guessed. */
let pseudonymKey: Buffer | undefined;

/** Neighbouring samples have the same endpoint or pool, so few pseudonyms need to be kept. */
const CACHED_MAX = 100;

/** `state` is null while only a saved table is served. All names are hidden then. */
export function hidePrivateLabels(
  families: readonly AnyFamily[],
  state: State | null,
): readonly AnyFamily[] {
  const names = state && collectPrivateNames(state);
  if (names?.size === 0) return families;

  // An endpoint is written `pool/id`, and the version of a rollout `pool~13`. The name of a zone is
  // not cut, because it may have a slash (RFC 2317).
  const isPrivate = ({ labels }: Sample): boolean =>
    names === null ||
    ZONE_LABELS.some((label) => names.has(String(labels[label] ?? ""))) ||
    ID_LABELS.some((label) => names.has(String(labels[label] ?? "").split(/[/~]/, 1)[0]!));
  const pseudonyms = new LRUCache<string, string>({ max: CACHED_MAX, memoMethod: makePseudonym });
  const hide = (sample: Sample) =>
    isPrivate(sample) ? withPseudonyms(sample, pseudonyms) : sample;
  return families.map((family) =>
    "holds" in family
      ? { ...family, samples: family.samples.map(hide) }
      : { ...family, samples: family.samples.map(hide) },
  );
}

const collectPrivateNames = remembered(({ zones, policies }: State): ReadonlySet<string> => {
  const { privateZones = [], publicZones = [] } = Object.groupBy(zones, ({ transfer }) =>
    transfer.allowQuery === undefined ? "publicZones" : "privateZones",
  );
  if (privateZones.length === 0) return new Set();

  const byId = indexById(policies);
  const collectUsedIds = (users: readonly Zone[]): ReadonlySet<string> => {
    const ids = new Set(users.flatMap(({ steered }) => listSteeredPolicyIds(steered)));
    const used = [...ids].flatMap((id) => byId.get(id) ?? []);
    const reaches = used.map((policy) => collectPolicyReach(policy, byId));
    return new Set(
      reaches.flatMap((reach) => [...reach.pools, ...Array.from(reach.policies, ({ id }) => id)]),
    );
  };

  const publicIds = collectUsedIds(publicZones);
  const privateIds = [...collectUsedIds(privateZones)].filter((id) => !publicIds.has(id));
  return new Set([...privateZones.map(({ apex }) => apex), ...privateIds]);
});

function withPseudonyms(sample: Sample, pseudonyms: LRUCache<string, string>): Sample {
  const labels = Object.entries(sample.labels).map(([label, value]) => {
    if (!HIDDEN_LABELS.includes(label) || value === "") return [label, value];
    return [label, pseudonyms.memo(String(value))];
  });
  return { ...sample, labels: Object.fromEntries(labels) };
}

function makePseudonym(name: string): string {
  pseudonymKey ??= randomBytes(16);
  return `private-${createHmac("sha256", pseudonymKey).update(name).digest("hex").slice(0, 12)}`;
}
