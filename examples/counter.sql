-- The resource of the `counter` examples. Install the fence first: tenure sql --fence-only | psql
--
-- Both functions fail with SQLSTATE TN001 if a newer holder has already shown its token.

CREATE TABLE counter (value bigint NOT NULL);
INSERT INTO counter VALUES (0);

CREATE FUNCTION read_counter(token bigint) RETURNS bigint LANGUAGE sql AS $$
  SELECT tenure.fence('counter', token);
  SELECT value FROM counter;
$$;

CREATE FUNCTION write_counter(token bigint, new_value bigint) RETURNS void LANGUAGE sql AS $$
  SELECT tenure.fence('counter', token);
  UPDATE counter SET value = new_value;
$$;
