-- One transaction of pgbench. Few rows change twice, so that a later change rarely hides a lost one.
BEGIN;
INSERT INTO orders (amount) VALUES (0) RETURNING id AS newest \gset
\set updated random(1, :newest)
\set deleted random(1, :newest)
UPDATE orders SET amount = amount + 1 WHERE id = :updated;
DELETE FROM orders WHERE id = :deleted;
COMMIT;
