-- PostGraphile turns these tables, types and functions into its API.
CREATE SCHEMA forum;
CREATE TYPE forum.state AS ENUM ('draft', 'public');
CREATE TYPE forum.place AS (city text, floor integer);
CREATE DOMAIN forum.title AS text CHECK (VALUE <> '');
CREATE FUNCTION forum.me() RETURNS integer LANGUAGE sql STABLE RETURN current_setting('forum.member', true)::integer;

CREATE TABLE forum.members (id integer PRIMARY KEY, name text NOT NULL UNIQUE);
CREATE TABLE forum.posts (
    id integer PRIMARY KEY GENERATED ALWAYS AS IDENTITY,
    author_id integer NOT NULL DEFAULT forum.me() REFERENCES forum.members,
    title forum.title NOT NULL,
    state forum.state NOT NULL DEFAULT 'draft',
    tags text[],
    place forum.place,
    written timestamptz NOT NULL DEFAULT now()
);
CREATE INDEX ON forum.posts (author_id);
CREATE TABLE forum.tallies (post_id integer PRIMARY KEY REFERENCES forum.posts ON DELETE CASCADE, votes integer NOT NULL);
COMMENT ON TABLE forum.tallies IS '@behavior -*';
CREATE VIEW forum.authors AS SELECT author_id, count(*) AS posts FROM forum.posts GROUP BY 1;

INSERT INTO forum.members SELECT n, 'member ' || n FROM generate_series(1, 4) n;
INSERT INTO forum.posts (author_id, title, state) VALUES (1, 'Welcome', 'public');
ALTER TABLE forum.posts ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY published ON forum.posts FOR SELECT USING (state = 'public');
CREATE POLICY own ON forum.posts USING (author_id = forum.me());

CREATE FUNCTION forum.posts_headline(post forum.posts, letters integer DEFAULT 10) RETURNS text LANGUAGE sql STABLE
    RETURN left(post.title, letters);
CREATE FUNCTION forum.posts_votes(post forum.posts) RETURNS integer LANGUAGE sql STABLE
    AS 'SELECT votes FROM forum.tallies WHERE post_id = post.id';
CREATE FUNCTION forum.search_posts(words text) RETURNS SETOF forum.posts LANGUAGE sql STABLE
    AS $$SELECT * FROM forum.posts WHERE to_tsvector('english', title) @@ websearch_to_tsquery('english', words) ORDER BY title$$;
CREATE FUNCTION forum.vote(post_id integer) RETURNS integer LANGUAGE sql
    AS 'INSERT INTO forum.tallies VALUES ($1, 1) ON CONFLICT (post_id) DO UPDATE SET votes = tallies.votes + 1 RETURNING votes';
