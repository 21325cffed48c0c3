// Generated from src/steering/resource/schema/schema-policies.ts by `npm run gen`. Do not edit.
export const NAME_OPTIONS = ["allDown", "sticky", "client", "negativeTtlSecs"] as const;
export const OUTER_OPTIONS = ["map", "match", "pool", "pools", "shares", "overflow", "skip", "allDown", "families", "fence", "popsOutMax", "sticky", "client", "negativeTtlSecs"] as const;
export const NEAREST_OPTIONS = ["spread", "skip", "toleranceRatio", "preset", "scorer", "allocator", "strategy"] as const;
export const INVERSE_OPTIONS = ["distanceWeight", "latencyWeight", "raw"] as const;
export const RETIMING_OPTIONS = ["ttlSecs", "ttlDegradedSecs", "ttlMinSecs", "ttlMaxSecs", "ttlHoldSecs"] as const;
export const ALIAS_TTL_OPTIONS = ["ttlSecs", "ttlDegradedSecs", "ttlMinSecs", "ttlMaxSecs"] as const;
export const SIGNED_TTL_OPTIONS = ["ttlSecs", "ttlMaxSecs"] as const;
export const CROSS_CHECKED_OPTIONS = ["map", "match", "pool", "pools", "allDown", "learn", "sticky", "client", "negativeTtlSecs"] as const;
