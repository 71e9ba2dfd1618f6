// The type check runs without the applications' packages, so their exports have the type `any`.
declare module "@payloadcms/db-postgres";
declare module "better-auth*";
declare module "drizzle-orm*";
declare module "graphile-worker";
declare module "knex";
declare module "payload";
declare module "pg-boss";
declare module "sequelize";
declare module "typeorm";
