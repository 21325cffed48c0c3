// Generated from src/features/index.ts by `npm run gen`. Do not edit.

export const routes = [
] as const;
