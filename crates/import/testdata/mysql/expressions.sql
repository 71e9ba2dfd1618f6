-- As people write it by hand: rows with functions, and INSERT … SET.
SET time_zone = '+02:00';
CREATE TABLE users (
  id int PRIMARY KEY AUTO_INCREMENT,
  name varchar(50) NOT NULL DEFAULT 'nobody',
  active tinyint(1) DEFAULT 1,
  born date,
  created datetime DEFAULT CURRENT_TIMESTAMP,
  seen timestamp NULL,
  epoch int,
  price decimal(10,2),
  data json,
  token binary(3)
);
INSERT INTO users VALUES (NULL, 'Ann', TRUE, '2000-01-31', NOW(), CURRENT_TIMESTAMP, UNIX_TIMESTAMP(), 19.99 * 3, JSON_OBJECT('a', 1), UNHEX('4D7953')),
  (DEFAULT, DEFAULT, DEFAULT, CURDATE(), DEFAULT, NOW() - INTERVAL 1 DAY, 60*60, ROUND(10/3, 2), NULL, NULL);
INSERT INTO users SET name = 'Bob, the 3rd', users.born = DATE(NOW()), `seen` = CURDATE()
  ON DUPLICATE KEY UPDATE name = VALUES(name), born = NULL;
INSERT INTO users () VALUES ();
INSERT INTO users (name, born) VALUES ROW(MD5('secret'), NOW()) AS new ON DUPLICATE KEY UPDATE name = new.name;
INSERT INTO users (name, epoch) VALUES
  ('good', 1),
  (PASSWORD('x'), 2),
  ('bad', (SELECT max(id) FROM users));
INSERT INTO tokens (id, made) VALUES (UUID(), NOW());
