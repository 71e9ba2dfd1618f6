// The type check runs without the applications' packages, so their exports have the type `any`.
declare module "drizzle-orm*";
declare module "graphile-worker";
declare module "knex";
declare module "pg-boss";
declare module "sequelize";
declare module "typeorm";
