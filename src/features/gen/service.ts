// Generated from src/features/index.ts by `npm run gen`. Do not edit.

export const services = [
] as const;
