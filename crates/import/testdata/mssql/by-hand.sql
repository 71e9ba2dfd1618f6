-- Written by hand: few GO lines, keys without values, conditions.
IF OBJECT_ID('dbo.Item', 'U') IS NOT NULL DROP TABLE dbo.Item;
IF NOT EXISTS (SELECT * FROM sys.tables WHERE name = 'Item')
BEGIN
    CREATE TABLE dbo.Item (
        Id int IDENTITY PRIMARY KEY,
        Name varchar(20) NOT NULL DEFAULT 'none',
        Price smallmoney CHECK (Price >= 0),
        Added date DEFAULT GETDATE()
    );
END
INSERT INTO Item (Name, Price) VALUES ('a', $1.25), ('b' + CHAR(10) + 'c', 2);
INSERT INTO Item VALUES ('d', -(3), '20260102')
INSERT INTO Item (Price) VALUES (CAST(4.5 AS money))
SET IDENTITY_INSERT Item ON
INSERT INTO Item (Id, Name) VALUES (20, 'e'), (21, NULL), (22, GETDATE());
INSERT INTO Item (Name) VALUES ('f'), ('too', 'many');
INSERT INTO Elsewhere (A, B, C) VALUES (1, 'x', 0xFF);
GO
DBCC CHECKIDENT ('dbo.Item', RESEED, 40)
GO
CREATE TABLE Visit (Id int IDENTITY, At datetime2 NOT NULL DEFAULT (SYSDATETIME()), Day date, Token uniqueidentifier DEFAULT NEWID(), Kind int DEFAULT ((7)))
INSERT INTO Visit DEFAULT VALUES
INSERT INTO Visit VALUES (GETDATE(), GETDATE(), NEWID(), DEFAULT), (DATEADD(day, 1, GETDATE()), NULL, NULL, NULL)
GO
