// SPDX-License-Identifier: Apache-2.0
/**
 * Hides the names of private zones in the metrics that a client without credentials gets. That
 * includes the policies and pools that only they use, which `steer add` calls after the steered name.
 * The samples stay, under pseudonyms, so that alerts still fire.
 */
import { createHmac, randomBytes } from "node:crypto";
import { indexById, remembered } from "../../base/common/remembered.ts";
import type { Family, Sample } from "../../runtime/telemetry/metrics.ts";
import { collectPolicyReach } from "../../steering/resource/chain.ts";
import { listSteeredPolicyIds } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";

type State = Pick<DesiredState, "zones" | "policies">;

const ZONE_LABELS = ["zone", "catalog"];
/** The labels whose value begins with the id of a policy or a pool. */
const ID_LABELS = ["policy", "branch", "pool", "endpoint"];
const HIDDEN_LABELS = [...ZONE_LABELS, ...ID_LABELS, "probe", "address"];

/** Random, because a plain hash of a name can be guessed. */
const PSEUDONYM_KEY = randomBytes(16);

/** `state` is null while only a saved table is served. All names are hidden then. */
export function hidePrivateLabels(
  families: readonly Family[],
  state: State | null,
): readonly Family[] {
  const names = state && collectPrivateNames(state);
  if (names?.size === 0) return families;

  // An endpoint is written `pool/id`, and the version of a rollout `pool~13`. The name of a zone is
  // not cut, because it may have a slash (RFC 2317).
  const isPrivate = ({ labels }: Sample): boolean =>
    names === null ||
    ZONE_LABELS.some((label) => names.has(String(labels[label] ?? ""))) ||
    ID_LABELS.some((label) => names.has(String(labels[label] ?? "").split(/[/~]/, 1)[0]!));
  return families.map((family) => ({
    ...family,
    samples: family.samples.map((sample) => (isPrivate(sample) ? withPseudonyms(sample) : sample)),
  }));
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

function withPseudonyms(sample: Sample): Sample {
  const labels = Object.entries(sample.labels).map(([label, value]) => {
    if (!HIDDEN_LABELS.includes(label) || value === "") return [label, value];
    const digest = createHmac("sha256", PSEUDONYM_KEY).update(String(value)).digest("hex");
    return [label, `private-${digest.slice(0, 12)}`];
  });
  return { ...sample, labels: Object.fromEntries(labels) };
}
