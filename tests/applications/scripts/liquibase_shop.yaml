databaseChangeLog:
  - changeSet:
      id: customers
      author: ann
      changes:
        - createTable:
            tableName: customers
            remarks: People who buy
            columns:
              - column: {name: id, type: bigint, autoIncrement: true, constraints: {primaryKey: true}}
              - column: {name: name, type: varchar(50), constraints: {nullable: false, unique: true}}
  - changeSet:
      id: orders
      author: ann
      preConditions:
        - tableExists: {tableName: customers}
        - not: [sequenceExists: {sequenceName: order_numbers}]
      changes:
        - createSequence: {sequenceName: order_numbers, startValue: 1000, incrementBy: 10}
        - createTable:
            tableName: orders
            columns:
              - column: {name: number, type: int, defaultValueSequenceNext: order_numbers, constraints: {primaryKey: true}}
              - column: {name: customer, type: bigint}
              - column: {name: amount, type: "decimal(8, 2)", defaultValueNumeric: 0}
              - column: {name: placed, type: timestamp with time zone, defaultValueComputed: now()}
              - column: {name: paid, type: boolean, defaultValueBoolean: false}
        - addForeignKeyConstraint:
            {constraintName: orders_customer, baseTableName: orders, baseColumnNames: customer,
             referencedTableName: customers, referencedColumnNames: id, onDelete: CASCADE}
        - createIndex:
            {indexName: orders_newest, tableName: orders, columns: [column: {name: customer}, column: {name: placed, descending: true}]}
  - changeSet:
      id: rows
      author: ann
      preConditions:
        - foreignKeyConstraintExists: {foreignKeyName: orders_customer}
        - indexExists: {indexName: orders_newest}
      changes:
        - insert: {tableName: customers, columns: [column: {name: name, value: Ann}]}
        - insert: {tableName: orders, columns: [column: {name: customer, valueNumeric: 1}, column: {name: amount, valueNumeric: 12.5}]}
        - modifyDataType: {tableName: customers, columnName: name, newDataType: varchar(100)}
        - addNotNullConstraint: {tableName: orders, columnName: customer}
  - changeSet:
      id: rename
      author: ann
      changes:
        - renameColumn: {tableName: customers, oldColumnName: name, newColumnName: full_name}
        - addColumn: {tableName: customers, columns: [column: {name: settings, type: jsonb, defaultValue: "{}"}]}
  - changeSet:
      id: totals
      author: ann
      changes:
        - createView:
            viewName: totals
            selectQuery: SELECT full_name, sum(amount) FROM customers JOIN orders ON customer = id GROUP BY full_name
