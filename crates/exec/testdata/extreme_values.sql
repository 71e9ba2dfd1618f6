-- Values at the edges of their types.
SELECT to_char(x::float4, 'S999.999'), to_char(x::float8, 'S9.9999999999'), to_char(x::float4, '9999.99999'), to_char(x::float8, '9999999999.999999999') FROM unnest('{inf,-inf,nan}'::text[]) x;
SELECT t, t::interval FROM unnest('{P2.3M,P4.1W,P1.7Y,PT1.5S,P-3.35M,PT987654321.0123456789H,PT.25M,P5.D}'::text[]) t;
SELECT p, p <@ s, s @> p FROM unnest('{"(NaN,NaN)","(1,NaN)","(NaN,1)","(1,1)","(9,1)","(1,Infinity)"}'::point[]) p, polygon(box '(0,0),(4,4)') s;
CREATE TABLE site (at point CHECK (at <@ polygon '(0,0),(4,0),(0,4)'), span text CHECK (extract(day FROM span::interval) = 8));
INSERT INTO site VALUES ('(NaN,NaN)', 'P2.3M');
