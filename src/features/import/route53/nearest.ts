// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the latency and geoproximity routing of Route 53 to "the nearest site serves".
 *
 * A branch is one record of the name, at one site. Its tiers are its own steps of failover. Only
 * endpoints can be compared by distance, and not lists of them. So the first sets of all sites are
 * one tier, the second sets the next one, and so on: [a1, a2] and [b1] give [a1 + b1, a2].
 */
import type { Routing } from "../../../dns/formats/route53.ts";
import type {
  Branch,
  ImportedPop,
  Member,
  RecordSet,
  Tier,
} from "../../../steering/translate/form.ts";

/**
 * The country, latitude and longitude of each AWS region: those of the city that it is named after,
 * or of its largest city.
 */
const REGIONS: Readonly<Record<string, readonly [string, number, number]>> = {
  "af-south-1": ["ZA", -33.9, 18.4],
  "ap-east-1": ["HK", 22.3, 114.2],
  "ap-east-2": ["TW", 25, 121.6],
  "ap-northeast-1": ["JP", 35.7, 139.7],
  "ap-northeast-2": ["KR", 37.6, 127],
  "ap-northeast-3": ["JP", 34.7, 135.5],
  "ap-south-1": ["IN", 19.1, 72.9],
  "ap-south-2": ["IN", 17.4, 78.5],
  "ap-southeast-1": ["SG", 1.4, 103.8],
  "ap-southeast-2": ["AU", -33.9, 151.2],
  "ap-southeast-3": ["ID", -6.2, 106.8],
  "ap-southeast-4": ["AU", -37.8, 145],
  "ap-southeast-5": ["MY", 3.1, 101.7],
  "ap-southeast-6": ["NZ", -36.8, 174.8],
  "ap-southeast-7": ["TH", 13.8, 100.5],
  "ca-central-1": ["CA", 45.5, -73.6],
  "ca-west-1": ["CA", 51, -114.1],
  "cn-north-1": ["CN", 39.9, 116.4],
  "cn-northwest-1": ["CN", 37.5, 105.2],
  "eu-central-1": ["DE", 50.1, 8.7],
  "eu-central-2": ["CH", 47.4, 8.5],
  "eu-north-1": ["SE", 59.3, 18.1],
  "eu-south-1": ["IT", 45.5, 9.2],
  "eu-south-2": ["ES", 41.6, -0.9],
  "eu-west-1": ["IE", 53.3, -6.3],
  "eu-west-2": ["GB", 51.5, -0.1],
  "eu-west-3": ["FR", 48.9, 2.4],
  "il-central-1": ["IL", 32.1, 34.8],
  "me-central-1": ["AE", 25.2, 55.3],
  "me-south-1": ["BH", 26.1, 50.6],
  "mx-central-1": ["MX", 20.6, -100.4],
  "sa-east-1": ["BR", -23.6, -46.6],
  "us-east-1": ["US", 39, -77.5],
  "us-east-2": ["US", 40, -83],
  "us-gov-east-1": ["US", 40, -83],
  "us-gov-west-1": ["US", 45.8, -119.7],
  "us-west-1": ["US", 37.4, -122],
  "us-west-2": ["US", 45.8, -119.7],
};

type NearRouting = Extract<Routing, { kind: "latency" | "geoproximity" }>;

export interface NearBranch extends Omit<Branch, "weight"> {
  readonly routing: NearRouting;
}

/**
 * Returns the tiers that are chosen by distance, then those of the sites whose location is unknown.
 * `differs` notes how the answers differ from Route 53's.
 */
export function buildNearestTiers(
  branches: readonly NearBranch[],
  differs: (text: string) => void,
): readonly Tier[] {
  differs(
    branches[0]!.routing.kind === "latency"
      ? "clients get the nearest region, which may not be the one with the lowest latency at AWS"
      : "Azimuth measures distances along the main cable routes, so some clients get another location",
  );

  const sites = branches.map((branch) => locateSite(branch, differs));
  const setsBySite = branches.flatMap(({ tiers }, i) => {
    const site = sites[i];
    const assignSite = (set: RecordSet) => ({
      ...set,
      members: set.members.map((member) => ({ ...member, site: site! })),
    });
    return site === null ? [] : [tiers.flatMap(flattenTier).map(assignSite)];
  });

  const isPlain = branches.every(({ tiers }) => tiers.length === 1 && "members" in tiers[0]!);
  const layers = zip(setsBySite);
  if (!isPlain || layers.length > 1) {
    differs("when a location fails, the next one serves before any failover within the first");
  }

  const nearTiers = layers.map((sets): RecordSet => {
    // The merged set has one way of choosing. It is taken from the first set that has several
    // members, and so a real choice.
    const withSeveralMembers = sets.filter(({ members }) => members.length > 1);
    if (new Set(withSeveralMembers.map(({ choice, answers }) => `${choice} ${answers}`)).size > 1) {
      differs(
        "its locations choose among their records in different ways; all now use the method of the first",
      );
    }
    const { label: _, ...first } = withSeveralMembers[0] ?? sets[0]!;
    return { ...first, members: sets.flatMap(({ members }) => members), isNearest: true };
  });
  return [...nearTiers, ...branches.flatMap(({ tiers }, i) => (sites[i] === null ? tiers : []))];
}

/** Returns the site of a branch, or null if its location is not known. */
function locateSite(
  { routing, label }: NearBranch,
  differs: (text: string) => void,
): ImportedPop | null {
  // A bias enlarges or shrinks the area that a site serves. Latency routing has only a region.
  const proximity =
    routing.kind === "geoproximity"
      ? routing
      : { bias: 0, coordinates: undefined, localZone: undefined };
  const { bias, coordinates, localZone } = proximity;
  const nameWithBias = (name: string): string => (bias === 0 ? name : `${name}-bias${bias}`);
  if (coordinates !== undefined)
    return { name: nameWithBias(label ?? "site"), ...coordinates, bias };

  // A local zone begins with the name of its region: `us-east-1-bos-1` gives `us-east-1`.
  const region = routing.region ?? /^.*?-\d+/.exec(localZone ?? "")?.[0] ?? "";
  if (!Object.hasOwn(REGIONS, region)) {
    differs(`the place of the region ${region} is not known, so it serves only if all others fail`);
    return null;
  }
  if (localZone !== undefined)
    differs(
      `the local zone ${localZone} gets the coordinates of ${region}: correct them in its POP`,
    );

  const [country, latitude, longitude] = REGIONS[region]!;
  return { name: nameWithBias(localZone ?? region), latitude, longitude, country, bias };
}

/**
 * Flattens a tier to record sets in failover order. Members with weight 0 come last. Of a route,
 * only the default row is used.
 */
function flattenTier(tier: Tier): readonly RecordSet[] {
  if ("rows" in tier)
    return (tier.rows.get("default") ?? [...tier.rows.values()][0] ?? []).flatMap(flattenTier);

  if ("members" in tier) {
    const parts = [false, true].map((isStandby) =>
      tier.members.filter(({ weight }) => (weight === 0) === isStandby),
    );
    return parts.flatMap((members) =>
      members.length === 0 ? [] : { ...tier, members: members.map(withPositiveWeight) },
    );
  }

  // The tier is a weighted split. The branches with weight 0 are standbys, and form later sets. The
  // others are merged step by step.
  const parts = [false, true].map((isStandby) =>
    tier.branches.filter(({ weight }) => (weight === 0) === isStandby),
  );
  return parts.flatMap((branches) => {
    const columns = branches.map(({ weight, tiers }) =>
      tiers.flatMap(flattenTier).map((set) => {
        const total = set.members.reduce((sum, member) => sum + member.weight!, 0);
        // Divide the branch's weight among its members. The factor 100 keeps the rounding small.
        const share = (member: Member) => Math.ceil((100 * (weight || 1) * member.weight!) / total);
        return {
          ...set,
          members: set.members.map((member) => ({ ...member, weight: share(member) })),
        };
      }),
    );
    return zip(columns).map((sets) => {
      return { ...sets[0]!, members: sets.flatMap(({ members }) => members), choice: tier.choice };
    });
  });
}

const withPositiveWeight = (member: Member): Member => ({ ...member, weight: member.weight || 1 });

/** The first sets of all columns, then the second ones, and so on. */
function zip(columns: readonly (readonly RecordSet[])[]): readonly RecordSet[][] {
  const length = columns.reduce((most, column) => Math.max(most, column.length), 0);
  return Array.from({ length }, (_, i) => columns.flatMap((column) => column[i] ?? []));
}
